# The dictionary is built in, as a string of escapes.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS rows/kubernetes_1.dict)
file(READ rows/kubernetes_1.dict dictionary HEX)
string(REGEX REPLACE "(..)" "\\\\x\\1" dictionary "${dictionary}")
configure_file(rows/dictionary_bytes.cc.in dictionary_bytes.cc @ONLY)

kvd_module(kv_mvcc
  SOURCES
    compaction.cc database_snapshot.cc read_view.cc store.cc store_changes.cc store_open.cc table_row.cc
    index/epoch.cc index/history.cc index/index_node.cc index/index_view.cc index/key_index.cc
    index/packed_keys.cc index/saved_index.cc
    read/history_changes.cc read/history_hasher.cc read/range_reader.cc
    read/range_wire.cc read/record_reader.cc read/value_cache.cc
    rows/compressed_value.cc rows/configuration_row.cc rows/etcd_row.cc rows/record.cc rows/record_check.cc rows/recover.cc
    rows/dictionary.cc ${CMAKE_CURRENT_BINARY_DIR}/dictionary_bytes.cc
    storage/catalog.cc storage/copy_plan.cc storage/database.cc storage/database_reclaim.cc storage/generations.cc
    storage/generations_copy.cc storage/generations_open.cc storage/generations_transfer.cc
    storage/held_batches.cc storage/sealed_generation.cc storage/state_iterator.cc
  LINKS raft_base raft_core raft_disk Boost::headers leveldb::leveldb PkgConfig::LZ4 PkgConfig::ZSTD)
kvd_optimise(thread kv_mvcc)

kvd_module(kv_mvcc
  SOURCES compaction.cc configuration_row.cc database_snapshot.cc epoch.cc etcd_row.cc history.cc history_changes.cc history_hash.cc history_hasher.cc history_times.cc index_builder.cc index_node.cc index_view.cc key_index.cc packed_keys.cc
          range_reader.cc range_wire.cc read_view.cc record.cc record_reader.cc recover.cc record_check.cc saved_index.cc store.cc store_changes.cc store_open.cc table_row.cc value_cache.cc
          storage/catalog.cc storage/copy_plan.cc storage/database.cc storage/database_reclaim.cc storage/generations.cc
          storage/generations_copy.cc storage/generations_open.cc storage/state_iterator.cc
  NO_UNITY_BUILD database_snapshot.cc
  LINKS raft_base raft_core raft_disk Boost::headers leveldb::leveldb)
kvd_optimise(thread kv_mvcc)

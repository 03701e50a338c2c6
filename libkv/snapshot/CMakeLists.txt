kvd_module(kv_snapshot
  SOURCES block_decompressor.cc built_history.cc damaged_reader.cc digest.cc format.cc live_keys.cc snapshot_rewriter.cc state_sink.cc state_source.cc stream_reader.cc stream_writer.cc
    copy/copied_history.cc copy/copy_source.cc copy/staged_tables.cc
  LINKS raft_base raft_core raft_disk kv_lease kv_mvcc leveldb::leveldb OpenSSL::Crypto PkgConfig::ZSTD)

kvd_module(kv_etcd COLD HEADERS api
  SOURCES database_reader.cc database_writer.cc log_reader.cc
  LINKS raft_base raft_core raft_disk kv_auth kv_bbolt kv_lease kv_machine kv_mvcc kv_proto kv_snapshot)

kvd_module(kv_salvage COLD
  SOURCES auth_rewriter.cc member_salvager.cc plan.cc state_salvager.cc
  LINKS raft_base raft_core raft_disk raft_log kv_auth kv_backup kv_lease kv_machine kv_mvcc kv_snapshot leveldb::leveldb)

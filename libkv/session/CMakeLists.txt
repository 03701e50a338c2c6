kvd_module(kv_session
  SOURCES session_table.cc
  LINKS raft_base kv_mvcc)

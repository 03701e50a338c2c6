kvd_module(kv_auth
  SOURCES auth_rows.cc auth_table.cc key_range_set.cc
  LINKS raft_base kv_mvcc)

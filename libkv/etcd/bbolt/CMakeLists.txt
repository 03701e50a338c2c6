kvd_module(kv_bbolt COLD
  SOURCES database.cc format.cc writer.cc
  LINKS raft_base)

kvd_module(kv_bbolt
  SOURCES database.cc format.cc writer.cc
  LINKS raft_base)

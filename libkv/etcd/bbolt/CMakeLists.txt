kvd_module(kv_bbolt
  SOURCES check.cc database.cc file.cc format.cc page.cc writer.cc
  LINKS raft_base)

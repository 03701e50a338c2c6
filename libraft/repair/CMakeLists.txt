kvd_module(raft_repair COLD
  SOURCES plan.cc record.cc
  LINKS raft_directory)

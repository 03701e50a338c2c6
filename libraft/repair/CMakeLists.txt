kvd_module(raft_repair
  SOURCES plan.cc record.cc
  LINKS raft_directory)

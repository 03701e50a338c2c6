kvd_module(raft_founding COLD
  SOURCES founding.cc
  LINKS raft_base raft_core)

kvd_module(raft_directory
  SOURCES lineage.cc member_directory.cc parts.cc small_files.cc
  LINKS raft_disk raft_membership)

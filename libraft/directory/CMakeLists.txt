kvd_module(raft_directory
  SOURCES member_directory.cc small_files.cc
  LINKS raft_disk raft_membership)

kvd_module(raft_directory COLD
  SOURCES copies.cc env_files.cc file_system.cc lineage.cc machine_files.cc member_directory.cc parts.cc procedure.cc
  LINKS raft_disk raft_membership)

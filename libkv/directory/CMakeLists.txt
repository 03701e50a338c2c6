kvd_module(kv_directory COLD SOURCES backup_notes.cc data_directory.cc etcd_files.cc layout.cc link_tree.cc member_files.cc
    restored_log.cc survey.cc unfinished_restore.cc
  LINKS raft_directory raft_disk raft_membership)

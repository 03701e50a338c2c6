kvd_module(kv_directory SOURCES backup_notes.cc data_directory.cc link_tree.cc LINKS raft_disk)

kvd_module(kv_directory SOURCES data_directory.cc link_tree.cc LINKS raft_disk)

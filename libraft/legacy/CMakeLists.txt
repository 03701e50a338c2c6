kvd_module(raft_legacy COLD SOURCES older_node.cc LINKS raft_directory)

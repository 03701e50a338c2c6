kvd_module(kv_legacy COLD SOURCES conversion.cc LINKS kv_directory kv_machine raft_repair)

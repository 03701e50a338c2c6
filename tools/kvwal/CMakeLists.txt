kvd_tool(kvwal COLD
  SOURCES archive.cc dump.cc entry_printer.cc ls.cc main.cc selection.cc source.cc stat.cc verify.cc
  LINKS tools_backup_service tools_backups tools_common raft_log kv_directory kv_machine kv_member Boost::headers)

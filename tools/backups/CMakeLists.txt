# Reads snapshots and backups wherever they are, for kvctl, kvsnap and kvwal.
kvd_module(tools_backups
  SOURCES backups.cc confirmation.cc directory.cc input.cc new_directory.cc remote.cc snapshot_status.cc summary.cc
  LINKS tools_common kv_backup kv_etcd kv_member kv_salvage)

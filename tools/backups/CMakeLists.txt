# Reads snapshots and backups wherever they are, for kvctl, kvsnap and kvwal.
kvd_module(tools_backups COLD HEADERS api
  SOURCES backups.cc confirmation.cc current_member.cc directory.cc external.cc input.cc new_directory.cc
    notes.cc place.cc remote.cc room.cc salvage_report.cc salvage_sources.cc salvaged_member.cc
    snapshot_keys.cc snapshot_status.cc summary.cc version_check.cc
  LINKS tools_common kv_backup kv_etcd kv_member kv_salvage)

add_subdirectory(service)
kvd_compile_together(tools_backup_steps tools_backup_service tools_backups)

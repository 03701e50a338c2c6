# Reads snapshots and backups wherever they are, for kvctl, kvsnap and kvwal.
kvd_module(tools_backups
  SOURCES backups.cc confirmation.cc current_member.cc directory.cc external.cc input.cc new_directory.cc notes.cc place.cc
    remote.cc snapshot_status.cc summary.cc variant.cc
  LINKS tools_common kv_backup kv_etcd kv_member kv_salvage)

# The parts of the backup service that kvsnap and kvwal share.
kvd_module(tools_backup_service
  SOURCES service/archiver.cc service/base_backups.cc service/configuration.cc service/destination.cc service/file_lock.cc
    service/saving.cc service/sent_checksums.cc service/step_recorder.cc service/upload_progress.cc
  LINKS tools_backups)

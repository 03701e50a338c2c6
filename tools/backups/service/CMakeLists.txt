# The backup service, for kvsnap and kvwal (README.md).
kvd_module(tools_backup_steps COLD
  SOURCES steps/archive_link.cc steps/archiver.cc steps/base_backups.cc steps/log_copier.cc steps/pruning.cc steps/read_back.cc
    steps/remote_tidier.cc steps/remote_view.cc steps/schedule.cc steps/sender.cc steps/step_recorder.cc steps/upload_progress.cc
    steps/uploader.cc
  LINKS tools_backups)

kvd_module(tools_backup_service COLD
  SOURCES configuration.cc destination.cc file_lock.cc saving.cc system/sent_checksums.cc system/system_folder.cc
    system/system_host.cc system/system_member.cc system/system_remote.cc
  LINKS tools_backup_steps)

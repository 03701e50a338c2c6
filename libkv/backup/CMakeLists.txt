kvd_module(kv_backup COLD
  SOURCES archive.cc backup_directory.cc catalog.cc markers.cc remote_plan.cc
    report.cc restore.cc retention.cc segment.cc service_record.cc settings.cc writer.cc
  LINKS raft_base raft_core raft_disk raft_log kv_directory kv_machine kv_snapshot PkgConfig::ZSTD)

kvd_module(kv_backup
  SOURCES archive.cc backup_directory.cc catalog.cc remote_plan.cc restore.cc segment.cc writer.cc
  LINKS raft_base raft_core raft_disk raft_log kv_directory kv_machine kv_snapshot PkgConfig::ZSTD)

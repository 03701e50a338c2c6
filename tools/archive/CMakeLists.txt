# Backups and the archive of a log, which kvwal and kvsnap write and kvsnap restores.
kvd_module(tools_archive
  SOURCES archive.cc backup_directory.cc catalog.cc confirmation.cc remote_names.cc remote_plan.cc
          segment.cc subprocess.cc writer.cc
  LINKS tools_common raft_base raft_core raft_disk raft_log kv_directory kv_snapshot PkgConfig::ZSTD)

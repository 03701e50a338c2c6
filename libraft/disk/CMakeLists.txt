kvd_module(raft_disk
  SOURCES bad_sectors.cc crc32c.cc database.cc database_thread.cc descriptor_wait.cc direct_reads.cc disk_env.cc env_wrappers.cc
          fail_stop_env.cc file_lock.cc file_names.cc files.cc gradual_release.cc held_directories.cc log_format.cc open_files.cc overlay_env.cc
          read_only.cc repair.cc salvage.cc space.cc table_blocks.cc table_writer.cc tables.cc write_behind.cc
  LINKS raft_base raft_core leveldb::leveldb)
kvd_optimise(address raft_disk)

kvd_module(raft_log
  SOURCES file_log.cc follower.cc inspect.cc log_files.cc record.cc recover.cc segment.cc segment_worker.cc
  LINKS raft_core raft_disk)

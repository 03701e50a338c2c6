kvd_test(disk_test
  SOURCES budget_test.cc crc32c_test.cc disk_env_test.cc fail_stop_env_test.cc leveldb_test.cc log_tail_test.cc read_only_test.cc repair_test.cc
    pooled_rows_test.cc write_behind_test.cc
  LINKS raft_disk test_support
  LABELS unit
  OPTIMISED)

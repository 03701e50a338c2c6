kvd_test(etcd_test
  SOURCES database_test.cc log_tail_test.cc
  LINKS kv_etcd
  LABELS unit)
add_subdirectory(bbolt)

kvd_test(bbolt_test
  SOURCES damage_test.cc writer_test.cc
  LINKS kv_bbolt
  LABELS unit)

kvd_test(auth_test
  SOURCES auth_rows_test.cc auth_table_test.cc key_range_set_test.cc permissions_test.cc
  LINKS kv_auth
  LABELS unit)

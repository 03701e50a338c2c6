kvd_test(archive_test
  SOURCES archive_test.cc catalog_test.cc months_test.cc report_test.cc settings_test.cc
  LINKS kv_backup
  LABELS unit)
target_compile_definitions(archive_test PRIVATE KVD_SOURCE_DIR="${CMAKE_SOURCE_DIR}")

kvd_test(log_test
  SOURCES damage_test.cc fault_test.cc follower_test.cc format_test.cc inspect_test.cc log_store_test.cc record_test.cc
  LINKS log_support single_thread
  LABELS unit)
target_compile_definitions(log_test PRIVATE KVD_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
kvd_test(log_on_files_test SOURCES on_files_test.cc LINKS log_support LABELS unit)

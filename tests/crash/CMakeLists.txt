# The common part of both tests.
add_library(crash_support OBJECT bit_flips.cc report.cc sweep.cc)
target_link_libraries(crash_support PUBLIC kvd_flags test_support GTest::gtest PRIVATE kvd_warnings)

kvd_test(log_sweep
  SOURCES log_under_test.cc log_sweep_test.cc
  LINKS crash_support single_thread log_support
  LABELS crash
  SPARE_TIME a 2002
  OPTIMISED)
kvd_test(state_sweep
  SOURCES state_script.cc state_machine_under_test.cc state_sweep_test.cc
  LINKS crash_support single_thread kv_machine test_support
  LABELS crash
  SPARE_TIME a 2003
  OPTIMISED)

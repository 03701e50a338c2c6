# The common part of both tests.
add_library(crash_support OBJECT bit_flips.cc report.cc sweep.cc)
target_link_libraries(crash_support PUBLIC kvd_flags test_support GTest::gtest PRIVATE kvd_warnings)

kvd_test(log_sweep
  SOURCES log_under_test.cc log_sweep_test.cc
  LINKS crash_support single_thread log_support
  LABELS crash
  SPARE_TIME b 2003
  OPTIMISED)
kvd_test(state_sweep
  SOURCES state_script.cc state_machine_under_test.cc state_sweep_test.cc
  LINKS crash_support single_thread kv_machine test_support
  LABELS crash
  SPARE_TIME b 2004
  OPTIMISED)

# The program has one thread, so a second process runs half of its tests.
set_property(TEST state_sweep APPEND PROPERTY ENVIRONMENT GTEST_FILTER=-*Generations*)
kvd_spare_time_test(generation_sweep a 2004
  ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:state_sweep> --gtest_brief=1 --gtest_filter=*Generations*)
set_tests_properties(generation_sweep PROPERTIES LABELS crash)

# `tools/dev test` tries every seventh call.
foreach(program log_sweep state_sweep)
  kvd_spare_time_test(${program}_quick a 2003 ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:${program}> --gtest_brief=1)
  set_property(TEST ${program}_quick APPEND PROPERTY ENVIRONMENT KVD_SWEEP_STRIDE=7)
  set_tests_properties(${program}_quick PROPERTIES LABELS quick)
endforeach()

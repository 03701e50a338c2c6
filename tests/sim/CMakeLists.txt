# The cluster simulator (README.md). `check`, `cluster` and `run` add their sources to this library.
add_library(sim_lib STATIC)
target_link_libraries(sim_lib PUBLIC kvd_flags kv_member test_support
  PRIVATE kvd_warnings INTERFACE single_thread)
target_precompile_headers(sim_lib REUSE_FROM kvd_headers)
add_subdirectory(backups)
add_subdirectory(check)
add_subdirectory(cluster)
add_subdirectory(directory)
add_subdirectory(nodes)
add_subdirectory(run)
add_subdirectory(scenarios)

add_executable(sim main.cc)
target_link_libraries(sim PRIVATE kvd_flags kvd_warnings sim_lib)
kvd_use_mimalloc(sim)

# With this many seeds, every event in run/coverage.h happens. A debug build only tests that the simulator runs.
set(SIM_SEEDS 1000)
if(CMAKE_BUILD_TYPE STREQUAL "Debug")
  set(SIM_SEEDS 100)
endif()
kvd_spare_time_test(sim b 2001 ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:sim> --seeds ${SIM_SEEDS})
set_tests_properties(sim PROPERTIES LABELS sim)
kvd_spare_time_test(sim_quick b 2001 ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:sim> --seeds 200)
set_tests_properties(sim_quick PROPERTIES LABELS quick)

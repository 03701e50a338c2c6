include(GoogleTest)

# What each build compiles for the tests that it runs (README.md). In `tools/dev test full`, none compiles the tests of another.
add_custom_target(unit_tests)      # unit tests without threads, for AddressSanitizer
add_custom_target(threaded_tests)  # unit tests with the label `threads`, for ThreadSanitizer
add_custom_target(release_tests)     # simulator and crash tests, for the release build

# _FORTIFY_SOURCE requires optimisation. The options for g++ save the code for std::move and for the ends of lifetimes. Without
# a section and a line table for each function, the assembler takes half as long.
set(KVD_UNOPTIMISED -O0 -U_FORTIFY_SOURCE "$<$<CONFIG:Release>:-g0;-fno-function-sections;-fno-data-sections;-fno-stack-protector>"
  "$<$<CXX_COMPILER_ID:GNU>:-ffold-simple-inlines;-fstack-reuse=none;-fno-lifetime-dse>")
kvd_precompiled(kvd_test_headers <gtest/gtest.h> ${KVD_HEADERS})
target_link_libraries(kvd_test_headers PRIVATE GTest::gtest)
target_compile_options(kvd_test_headers PRIVATE ${KVD_UNOPTIMISED})

# ld takes seconds to link a test, so mold does it, if it works with this compiler. The builds with sanitizers use lld.
include(CheckLinkerFlag)
check_linker_flag(CXX -fuse-ld=mold KVD_MOLD_WORKS)
if(KVD_MOLD_WORKS AND NOT KVD_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  set(KVD_TEST_LINKER -fuse-ld=mold)
endif()

# A test that takes more seconds than this hangs. Busy machines are several times slower than idle ones.
set(KVD_TEST_TIMEOUT 900)
if(KVD_SANITIZE)
  set(KVD_TEST_TIMEOUT 3000)
endif()

# kvd_spare_time_test(NAME QUEUE COST COMMAND...): a test that only computes, for minutes. It gets the processor time that the
# others leave while they wait, so it does not disturb their timing. One test of each QUEUE runs at a time, the highest COST first.
# There are two queues, and each ends with a test that uses all processors, so that none is idle at the end.
function(kvd_spare_time_test name queue cost)
  add_test(NAME ${name} COMMAND nice -n 19 ${ARGN})
  set_tests_properties(${name} PROPERTIES TIMEOUT 3000 RESOURCE_LOCK spare_time_${queue} COST ${cost}
    ENVIRONMENT "ASAN_OPTIONS=handle_sigill=1;MIMALLOC_LARGE_OS_PAGES=1")
endfunction()

# kvd_test(NAME SOURCES ... LINKS ... [LABELS ...] [OPTIMISED] [SPARE_TIME QUEUE COST]): a program with tests that use
# GoogleTest. The modules under test are compiled with the options of the build. The sources of the tests are not optimised,
# because this would take longer than it saves. OPTIMISED is for tests that compute for a long time.
function(kvd_test name)
  cmake_parse_arguments(TEST "OPTIMISED" "" "SOURCES;LINKS;LABELS;SPARE_TIME" ${ARGN})
  add_executable(${name} ${TEST_SOURCES})
  target_link_libraries(${name} PRIVATE kvd_flags kvd_warnings ${TEST_LINKS} GTest::gtest_main)
  if(TEST_OPTIMISED)
    target_precompile_headers(${name} REUSE_FROM kvd_headers)
    kvd_optimise("" ${name})
    kvd_use_mimalloc(${name})
  else()
    target_compile_options(${name} PRIVATE ${KVD_UNOPTIMISED})
    target_precompile_headers(${name} REUSE_FROM kvd_test_headers)
    target_link_options(${name} PRIVATE ${KVD_TEST_LINKER})
  endif()
  if(TEST_SPARE_TIME)
    kvd_spare_time_test(${name} ${TEST_SPARE_TIME} ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:${name}> --gtest_brief=1)
  else()
    add_test(NAME ${name} COMMAND ${name} --gtest_brief=1)
    set_tests_properties(${name} PROPERTIES TIMEOUT ${KVD_TEST_TIMEOUT}
      ENVIRONMENT "ASAN_OPTIONS=handle_sigill=1;TSAN_OPTIONS=suppressions=${CMAKE_CURRENT_FUNCTION_LIST_DIR}/support/tsan.supp")
  endif()
  set_tests_properties(${name} PROPERTIES LABELS "${TEST_LABELS}")
  if("threads" IN_LIST TEST_LABELS)
    add_dependencies(threaded_tests ${name})
  elseif("unit" IN_LIST TEST_LABELS)
    add_dependencies(unit_tests ${name})
  elseif(NOT "fuzz" IN_LIST TEST_LABELS)
    add_dependencies(release_tests ${name})
  endif()
endfunction()

# `tools/dev python` makes this virtual environment. Only running the tests needs it, so it may not be there yet.
set(KVD_TEST_PYTHON ${KVD_ROOT}/build/deps/python/bin/python3 CACHE FILEPATH "Python 3.15 with the packages of tools/devkit/requirements")
# Tests of real processes multiply their timeouts by this number, as builds with sanitizers are slower.
set(KVD_TIME_SCALE 1)
if(KVD_SANITIZE)
  set(KVD_TIME_SCALE 6)
endif()

# kvd_command_test(NAME [NEEDS WHAT] COMMAND ...): a test that is skipped if the machine lacks WHAT (support/needs.sh).
function(kvd_command_test name)
  cmake_parse_arguments(RUN "" "NEEDS" "COMMAND" ${ARGN})
  if(RUN_NEEDS)
    list(PREPEND RUN_COMMAND ${KVD_ROOT}/tests/support/needs.sh ${RUN_NEEDS})
  endif()
  add_test(NAME ${name} COMMAND ${RUN_COMMAND})
  set_tests_properties(${name} PROPERTIES TIMEOUT ${KVD_TEST_TIMEOUT} SKIP_RETURN_CODE 77)
endfunction()

# kvd_python_test(NAME SCRIPT ... [NEEDS WHAT] [LABELS ...] [ENVIRONMENT ...]): a Python test that runs the programs of this build.
function(kvd_python_test name)
  cmake_parse_arguments(TEST "SERIAL" "SCRIPT;NEEDS" "ARGUMENTS;LABELS;ENVIRONMENT" ${ARGN})
  kvd_command_test(${name} NEEDS ${TEST_NEEDS}
    COMMAND ${KVD_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/${TEST_SCRIPT} ${TEST_ARGUMENTS})
  set_tests_properties(${name} PROPERTIES
    LABELS "${TEST_LABELS}" RUN_SERIAL ${TEST_SERIAL}
    ENVIRONMENT "KVD_BIN_DIR=${CMAKE_RUNTIME_OUTPUT_DIRECTORY};KVD_TIME_SCALE=${KVD_TIME_SCALE};PYTHONFAULTHANDLER=1;${TEST_ENVIRONMENT}")
endfunction()

# The last release is the only one that tests build.
set(releases ${CMAKE_CURRENT_SOURCE_DIR}/compatibility/releases/commits)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${releases})
file(STRINGS ${releases} commits)
list(GET commits -1 KVD_LAST_RELEASE)
string(SUBSTRING ${KVD_LAST_RELEASE} 0 7 short)
set(KVD_RELEASE_DIR ${CMAKE_SOURCE_DIR}/build/baseline-${short})

# kvd_release_test(NAME COMMAND...): a test with the programs of the last release, which the fixture in tests/chaos builds in
# KVD_RELEASE_DIR. Without the git history, it is skipped.
function(kvd_release_test name)
  kvd_command_test(${name} COMMAND ${KVD_ROOT}/tests/chaos/baseline.sh ${KVD_LAST_RELEASE} ${KVD_RELEASE_DIR} ${ARGN})
  set_tests_properties(${name} PROPERTIES TIMEOUT 3000 LABELS "upgrade;release"
    ENVIRONMENT "KVD_BIN_DIR=${CMAKE_RUNTIME_OUTPUT_DIRECTORY};KVD_TIME_SCALE=${KVD_TIME_SCALE};KVD_RELEASE_DIR=${KVD_RELEASE_DIR}")
  if(ARGN)
    set_tests_properties(${name} PROPERTIES FIXTURES_REQUIRED baseline)
  endif()
endfunction()
set(KVD_PYTHON ${KVD_TEST_PYTHON} -B)

add_subdirectory(support)
add_subdirectory(sim)  # takes longest to compile, so it starts first
add_subdirectory(unit)
add_subdirectory(fuzz)
add_subdirectory(conformance)
add_subdirectory(server)
add_subdirectory(backups)
add_subdirectory(cli)
add_subdirectory(compatibility)
add_subdirectory(documents)
add_subdirectory(install)
add_subdirectory(packages)
add_subdirectory(kubernetes)
add_subdirectory(platforms)
add_subdirectory(model)
add_subdirectory(crash)
add_subdirectory(shortage)
add_subdirectory(chaos)
add_subdirectory(disks)
add_subdirectory(soak)
add_subdirectory(twin)
add_subdirectory(suites)
add_subdirectory(applications)
add_subdirectory(tidy)
add_subdirectory(bench)

add_dependencies(threaded_tests rpc_echo_server)
add_dependencies(release_tests sim)

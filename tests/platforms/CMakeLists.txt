# What takes only seconds. `tools/dev test platforms` runs the rest (platforms.sh).
kvd_python_test(cmake SCRIPT cmake_test.py ARGUMENTS Configure LABELS release)
kvd_python_test(scripts SCRIPT scripts_test.py LABELS release)
kvd_python_test(qualify SCRIPT qualify_test.py LABELS release)
kvd_python_test(compiler_cache SCRIPT cache_test.py LABELS release)
kvd_python_test(old_glibc SCRIPT old_glibc_test.py LABELS tidy
  ARGUMENTS ${CMAKE_BINARY_DIR} ${CMAKE_BINARY_DIR}/../asan ${CMAKE_BINARY_DIR}/../tsan)
kvd_python_test(single_sources SCRIPT single_sources.py ARGUMENTS ${CMAKE_BINARY_DIR} --latest 10 LABELS tidy)

set_property(TEST cmake scripts qualify old_glibc APPEND PROPERTY LABELS sample)

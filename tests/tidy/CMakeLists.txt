# Checks the coding rules.
kvd_python_test(tidy SCRIPT tidy.py LABELS tidy)
kvd_python_test(tidy_readmes SCRIPT readmes_test.py LABELS tidy sample)
set(devkit ${KVD_ROOT}/tools/devkit)
kvd_spare_time_test(lint a 2001 ${devkit}/fast_malloc.sh ${KVD_TEST_PYTHON} -B ${devkit}/lint.py ${CMAKE_BINARY_DIR})
set_tests_properties(lint PROPERTIES LABELS tidy)

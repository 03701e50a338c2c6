# Checks the coding rules.
kvd_python_test(tidy SCRIPT tidy.py LABELS tidy)
kvd_python_test(lint SCRIPT ../../tools/devkit/lint.py ARGUMENTS ${CMAKE_BINARY_DIR} LABELS tidy)
set_tests_properties(lint PROPERTIES TIMEOUT 3000 PROCESSORS 2 COST 900)

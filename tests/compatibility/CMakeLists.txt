# The promises to users of released builds. tests/install builds and runs program_of_588fb1c.cc and program_of_fead8ac.cc.
kvd_python_test(compatibility SCRIPT compatibility_test.py LABELS release quick)
kvd_python_test(harmless_input SCRIPT harmless_input_test.py LABELS release)
kvd_python_test(declarations SCRIPT declarations_test.py LABELS release)

kvd_tool(node_program STATIC_MODULES SOURCES node_program.cc LINKS raft_node)
add_dependencies(release_tests node_program)

# These make a test skip itself if the history is missing. The fixtures have built the programs.
set(with_old ${KVD_ROOT}/tests/chaos/baseline.sh ${KVD_BASELINE_RELEASE} ${CMAKE_SOURCE_DIR}/build/baseline-4c9a7d4)
set(with_both ${with_old} ${KVD_ROOT}/tests/chaos/baseline.sh ${KVD_LAST_RELEASE} ${CMAKE_SOURCE_DIR}/build/baseline-019a5f7)
set(python ${KVD_TEST_PYTHON} -B)
set(needs ${KVD_ROOT}/tests/support/needs.sh)
set(compare ${python} ${CMAKE_CURRENT_SOURCE_DIR}/command_lines/compare.py --jobs 2)

kvd_command_test(node_upgrade COMMAND ${with_old} ${python} ${CMAKE_CURRENT_SOURCE_DIR}/node_upgrade_test.py)
kvd_command_test(command_lines COMMAND ${with_both} ${needs} networks ${compare} --against 4c9a7d4 019a5f7 --seeds 150)
kvd_command_test(command_lines_of_etcd COMMAND ${needs} twin ${compare} --against etcd --seeds 150)
# The comparison finds breaks of 019a5f7.
kvd_command_test(command_lines_that_broke COMMAND ${with_both} ${needs} networks ${compare} --against 4c9a7d4 --new 019a5f7
  --seeds 3000 --only "HEALTHCHECK_URL.*'.$|history(=| '') |restore 2026" --must-find "unknown setting" "--history is empty")
set_tests_properties(node_upgrade command_lines command_lines_of_etcd command_lines_that_broke PROPERTIES LABELS release
  TIMEOUT 3000 ENVIRONMENT "KVD_BIN_DIR=${CMAKE_RUNTIME_OUTPUT_DIRECTORY};KVD_TIME_SCALE=${KVD_TIME_SCALE}")
set_tests_properties(node_upgrade PROPERTIES FIXTURES_REQUIRED baseline_4c9a7d4)
set_tests_properties(command_lines command_lines_that_broke PROPERTIES FIXTURES_REQUIRED "baseline_4c9a7d4;baseline_019a5f7")
kvd_python_test(command_lines_judge SCRIPT command_lines_test.py LABELS release)

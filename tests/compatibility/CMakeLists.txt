# The promises to users of released builds. tests/install builds and runs program_of_588fb1c.cc and program_of_fead8ac.cc.
kvd_python_test(compatibility SCRIPT compatibility_test.py LABELS release quick)
kvd_python_test(harmless_input SCRIPT harmless_input_test.py LABELS release)
kvd_python_test(declarations SCRIPT declarations_test.py LABELS release)

kvd_tool(node_program STATIC_MODULES SOURCES node_program.cc LINKS raft_node)
add_dependencies(release_tests node_program)

kvd_python_test(node_directories SCRIPT node_upgrade_test.py LABELS release ARGUMENTS -k recorded_directories)
list(GET KVD_RELEASES 3 release_0_2)
kvd_release_test(node_upgrade_@RELEASE@ ${release_0_2} ${KVD_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/node_upgrade_test.py -k rolling_upgrade)

list(SUBLIST KVD_RELEASES 4 -1 releases_since_0_3)
foreach(commit ${releases_since_0_3})
  kvd_release_test(rollback_@RELEASE@ ${commit} ${KVD_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/rollback_test.py)
endforeach()

set(needs ${KVD_ROOT}/tests/support/needs.sh)
set(compare ${KVD_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/command_lines/compare.py --jobs 2)
kvd_release_test(command_lines ${KVD_LAST_RELEASE} ${needs} networks ${compare} --against @RELEASE@ --seeds 150)
kvd_python_test(command_lines_of_etcd SCRIPT command_lines/compare.py NEEDS twin LABELS release ARGUMENTS --jobs 2 --against etcd --seeds 150)
kvd_python_test(slips_of_etcd SCRIPT command_lines/compare.py NEEDS twin LABELS release ARGUMENTS --jobs 2 --against etcd --slips)
set_tests_properties(command_lines_of_etcd slips_of_etcd PROPERTIES TIMEOUT 3000)
# The comparison finds breaks of 019a5f7.
kvd_release_test(command_lines_that_broke ${release_0_2} ${needs} networks ${compare} --against 4c9a7d4 --new 019a5f7
  --seeds 3000 --only "HEALTHCHECK_URL.*'.$|history(=| '') |restore 2026" --must-find "unknown setting" "--history is empty")
set_property(TEST command_lines_that_broke APPEND PROPERTY FIXTURES_REQUIRED baseline_019a5f7)
kvd_python_test(command_lines_judge SCRIPT command_lines_test.py LABELS release)

# A sample of `tools/dev test previous`.
kvd_python_test(previous_tests SCRIPT previous_tests.py LABELS release ARGUMENTS ids kvd_process)
kvd_python_test(previous_tests_judge SCRIPT previous_tests_test.py LABELS release)

# The promises to users of released builds.
kvd_python_test(compatibility SCRIPT compatibility_test.py LABELS release quick)
kvd_python_test(harmless_input SCRIPT harmless_input_test.py LABELS release)

kvd_tool(node_program STATIC_MODULES SOURCES node_program.cc LINKS raft_node)
add_dependencies(release_tests node_program)
kvd_python_test(node_directories SCRIPT node_directories_test.py LABELS release)

kvd_release_test(rollback_@RELEASE@ ${KVD_LAST_RELEASE} ${KVD_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/rollback_test.py)

kvd_python_test(command_lines_of_etcd SCRIPT command_lines/compare.py NEEDS twin LABELS release ARGUMENTS --jobs 2 --against etcd --seeds 150)
kvd_python_test(slips_of_etcd SCRIPT command_lines/compare.py NEEDS twin LABELS release ARGUMENTS --jobs 2 --against etcd --slips)
set_tests_properties(command_lines_of_etcd slips_of_etcd PROPERTIES TIMEOUT 3000)
kvd_python_test(command_lines_judge SCRIPT command_lines_test.py LABELS release)

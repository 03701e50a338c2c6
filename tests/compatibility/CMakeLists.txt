# The promises to users of released builds.
kvd_python_test(compatibility SCRIPT compatibility_test.py LABELS release quick)
kvd_command_test(stopped_cluster NEEDS mounts COMMAND env KVD_BIN_DIR=${CMAKE_RUNTIME_OUTPUT_DIRECTORY} KVD_TIME_SCALE=${KVD_TIME_SCALE}
  unshare --net ${KVD_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/stopped_cluster_test.py)
set_tests_properties(stopped_cluster PROPERTIES LABELS release)
kvd_python_test(harmless_input SCRIPT harmless_input_test.py LABELS release)

kvd_python_test(released_manual SCRIPT manual.py LABELS release upgrade ARGUMENTS --quick)
set_tests_properties(released_manual PROPERTIES TIMEOUT 3000 COST 900 FIXTURES_REQUIRED "debian;packages")
kvd_python_test(released_manual_judge SCRIPT manual_test.py LABELS release)
kvd_release_test(released_interface ${KVD_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/interface_test.py)

kvd_tool(node_program STATIC_MODULES SOURCES node_program.cc LINKS raft_node)
add_dependencies(release_tests node_program)
kvd_python_test(node_directories SCRIPT node_directories_test.py LABELS release)

kvd_release_test(rollback ${KVD_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/rollback_test.py)
kvd_release_test(member_keys_upgrade ${KVD_PYTHON} ${CMAKE_SOURCE_DIR}/tests/server/member_keys_test.py Upgrade)

kvd_python_test(command_lines_of_etcd SCRIPT command_lines/compare.py NEEDS twin LABELS release ARGUMENTS --jobs 2 --seeds 150)
kvd_python_test(slips_of_etcd SCRIPT command_lines/compare.py NEEDS twin LABELS release ARGUMENTS --jobs 2 --slips)
set_tests_properties(command_lines_of_etcd slips_of_etcd PROPERTIES TIMEOUT 3000)
kvd_python_test(command_lines_judge SCRIPT command_lines_test.py LABELS release)

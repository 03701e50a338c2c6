# The promises to users of released builds. tests/install builds and runs program_of_588fb1c.cc and program_of_fead8ac.cc.
kvd_python_test(compatibility SCRIPT compatibility_test.py LABELS release quick)
kvd_python_test(declarations SCRIPT declarations_test.py LABELS release)

kvd_tool(node_program STATIC_MODULES SOURCES node_program.cc LINKS raft_node)
add_dependencies(release_tests node_program)
kvd_python_test(node_upgrade SCRIPT node_upgrade_test.py LABELS release)

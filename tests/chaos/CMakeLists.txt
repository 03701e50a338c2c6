# Kills real servers. SERIAL, because it measures how long the cluster takes to recover.
set(kills 12)
if(KVD_SANITIZE)
  set(kills 4)
endif()
kvd_python_test(chaos_three_nodes SCRIPT three_nodes_test.py SERIAL
  LABELS chaos ENVIRONMENT KVD_CHAOS_KILLS=${kills})
kvd_python_test(chaos_exactly_once SCRIPT exactly_once_test.py LABELS chaos)
kvd_tool(register_node SOURCES register_node.cc LINKS raft_node)
add_dependencies(threaded_tests register_node)
add_dependencies(release_tests register_node)
kvd_python_test(chaos_raft_node SCRIPT raft_node_test.py LABELS chaos
  ARGUMENTS --faults kill_leader cut lose_disk_of_majority replace_unseen)
kvd_tool(ledger SOURCES ../../libraft/example/ledger.cc LINKS raft_node)
add_dependencies(threaded_tests ledger)
kvd_python_test(chaos_ledger SCRIPT ledger_test.py LABELS chaos)

# A test of its own, so that other tests run while it compiles.
kvd_release_test(baseline)
set_tests_properties(baseline PROPERTIES FIXTURES_SETUP baseline COST 950 ENVIRONMENT "BASELINE_PROGRAMS=kvd kvctl kvsnap kvwal register_node")
kvd_release_test(upgrade ${KVD_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/upgrade_test.py --from ${KVD_RELEASE_DIR}/kvd)
set_tests_properties(upgrade PROPERTIES RUN_SERIAL ON)
kvd_release_test(node_upgrade ${KVD_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/raft_node_test.py --from ${KVD_RELEASE_DIR}/register_node)

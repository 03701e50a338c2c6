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
kvd_python_test(chaos_raft_node SCRIPT raft_node_test.py LABELS chaos
  ARGUMENTS --faults kill_leader cut lose_disk_of_majority replace_unseen)

# tests/compatibility needs more than kvd of these releases.
set(programs_of_4c9a7d4 "kvd kvctl kvsnap kvwal node_program")
set(programs_of_019a5f7 "kvd kvctl kvsnap kvwal")

# kvd_upgrade_test(COMMIT LABEL...): upgrades from a released build, and rolls back to it.
function(kvd_upgrade_test commit)
  string(SUBSTRING ${commit} 0 7 short)
  set(directory ${CMAKE_SOURCE_DIR}/build/baseline-${short})
  # A test of its own, so that other tests run while it compiles.
  kvd_command_test(baseline_${short} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/baseline.sh ${commit} ${directory})
  set_tests_properties(baseline_${short} PROPERTIES TIMEOUT 3000 LABELS "${ARGN}" FIXTURES_SETUP baseline_${short} COST 950
    RESOURCE_LOCK baseline ENVIRONMENT "BASELINE_PROGRAMS=${programs_of_${short}}")
  kvd_command_test(upgrade_${short} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/baseline.sh ${commit} ${directory}
    ${KVD_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/upgrade_test.py --from ${directory}/kvd)
  set_tests_properties(upgrade_${short} PROPERTIES TIMEOUT 3000 LABELS "${ARGN}" FIXTURES_REQUIRED baseline_${short}
    ENVIRONMENT "KVD_BIN_DIR=${CMAKE_RUNTIME_OUTPUT_DIRECTORY};KVD_TIME_SCALE=${KVD_TIME_SCALE}" RUN_SERIAL ON)
endfunction()
foreach(commit ${KVD_RELEASES})
  if(commit STREQUAL KVD_BASELINE_RELEASE)
    kvd_upgrade_test(${commit} upgrade release)
  else()
    kvd_upgrade_test(${commit} upgrade)
  endif()
endforeach()

kvd_python_test(chaos_checks SCRIPT checks_test.py LABELS chaos)
kvd_python_test(chaos_watch_checks SCRIPT watch_checks_test.py LABELS chaos)

# The sanitizers replace the same functions of the C library, and need descriptors and threads themselves.
if(KVD_SANITIZE OR CMAKE_CROSSCOMPILING)
  return()
endif()

add_library(refusals SHARED refusals.cc)
target_link_libraries(refusals PRIVATE kvd_flags kvd_warnings ${CMAKE_DL_LIBS})

kvd_tool(shortage_trial SOURCES kv_scenarios.cc raft_scenarios.cc trial.cc LINKS kv_member)
target_link_libraries(shortage_trial PRIVATE refusals)
foreach(target refusals shortage_trial)
  target_compile_options(${target} PRIVATE ${KVD_UNOPTIMISED})
  set_target_properties(${target} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
endforeach()
add_dependencies(release_tests shortage_trial)

kvd_python_test(shortage_sweep SCRIPT sweep_test.py LABELS release)

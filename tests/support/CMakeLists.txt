add_library(node_support STATIC local_network.cc memory_log.cc)
target_link_libraries(node_support PUBLIC kvd_flags raft_core PRIVATE kvd_warnings)

add_library(test_support STATIC fault_env.cc)
target_link_libraries(test_support PUBLIC kvd_flags raft_base leveldb::leveldb PRIVATE kvd_warnings)
# For tests with a single thread (see the file). Each program that links this compiles the file.
add_library(single_thread INTERFACE)
target_sources(single_thread INTERFACE single_thread.cc)

add_library(certificate_support STATIC certificates.cc)
target_link_libraries(certificate_support PUBLIC kvd_flags PRIVATE kvd_warnings)
target_compile_definitions(certificate_support PRIVATE
  TEST_PYTHON="${KVD_TEST_PYTHON}" CERTIFICATES_PROGRAM="${CMAKE_CURRENT_SOURCE_DIR}/certificates.py")

add_library(log_support STATIC log_script.cc)
target_link_libraries(log_support PUBLIC raft_log test_support PRIVATE kvd_warnings)

add_library(core_support STATIC core_cluster.cc)
target_link_libraries(core_support PUBLIC kvd_flags raft_core PRIVATE kvd_warnings)

foreach(library node_support test_support certificate_support log_support core_support)
  target_precompile_headers(${library} REUSE_FROM kvd_headers)
endforeach()

kvd_tool(alter_state STATIC_MODULES SOURCES alter_state.cc LINKS kv_mvcc raft_log leveldb::leveldb)
kvd_tool(peer_frame STATIC_MODULES SOURCES peer_frame.cc LINKS raft_net)
kvd_tool(embedded_member SOURCES embedded_member.cc LINKS kvd_lib)

kvd_python_test(free_ports SCRIPT ports_test.py LABELS release)
kvd_python_test(stopwatch SCRIPT stopwatch_test.py LABELS release quick)

add_library(rpc_test_support STATIC support.cc)
target_link_libraries(rpc_test_support PUBLIC kvd_flags kv_rpc GTest::gtest PRIVATE kvd_warnings)

kvd_test(rpc_test
  SOURCES
    hostile_client_test.cc client_keepalive_test.cc drain_test.cc flow_control_test.cc http_test.cc loop_test.cc parts_test.cc raw_socket.cc stream_test.cc
    early_resets_test.cc fair_queue_test.cc local_test.cc slow_client_test.cc stall_rule_test.cc tls_test.cc unary_test.cc
  LINKS rpc_test_support certificate_support
  LABELS unit threads)

# Tests the server with gRPC's reference implementation, as a Python client.
add_executable(rpc_echo_server echo_server.cc)
target_link_libraries(rpc_echo_server PRIVATE kvd_flags kvd_warnings rpc_test_support)
add_test(NAME rpc_grpcio_test
  COMMAND ${KVD_TEST_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/grpcio_test.py ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:rpc_echo_server>)
set_tests_properties(rpc_grpcio_test PROPERTIES TIMEOUT ${KVD_TEST_TIMEOUT} LABELS "unit;threads")

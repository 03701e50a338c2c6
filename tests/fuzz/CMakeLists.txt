# The targets, each with its valid inputs.
set(targets
  api_requests.cc archives.cc backup_settings.cc commands.cc configuration_files.cc connection.cc database_files.cc database_rows.cc
  etcd_logs.cc founding_messages.cc grpc_messages.cc http1_requests.cc http2_frames.cc json_requests.cc kubernetes_values.cc log_records.cc
  compressed_values.cc kvctl_input.cc peer_frames.cc snapshots.cc srv_responses.cc state_copies.cc targets.cc typed_text.cc urls.cc
  env_files.cc peer_handshakes.cc websocket_frames.cc ${CMAKE_SOURCE_DIR}/tests/unit/net/sample_messages.cc)
set(links kvd_lib kvctl_lib kv_api kv_backup kv_bbolt kv_etcd kv_gateway kv_salvage kv_snapshot raft_net raft_node GTest::gtest)

kvd_test(fuzz_test SOURCES fuzz_test.cc mutation.cc ${targets} LINKS ${links} LABELS fuzz sample)

# `tools/dev fuzz` builds everything for libFuzzer, which has the main function.
if(KVD_SANITIZE MATCHES "fuzzer")
  add_executable(fuzz libfuzzer.cc ${targets})
  target_link_libraries(fuzz PRIVATE kvd_flags ${links} -fsanitize=fuzzer)
endif()

kvd_test(socket_test
  SOURCES certificates_test.cc handshakes_test.cc listen_test.cc lookup_test.cc refusal_log_test.cc signed_chains_test.cc stream_test.cc tls_context_test.cc unix_socket_test.cc
  LINKS raft_socket certificate_support
  LABELS unit)

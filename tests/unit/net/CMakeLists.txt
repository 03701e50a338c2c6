kvd_test(net_test
  SOURCES
    asio_transport_test.cc
    codec_test.cc
    format_test.cc
    frame_test.cc
    handshake_test.cc
    hostile_peer_test.cc
    member.cc
    proof_test.cc
    proposal_bypass_test.cc
    raw_socket.cc
    reconnect_test.cc
    sample_messages.cc
    send_queue_test.cc
    slow_link_test.cc
    tls_test.cc
  LINKS raft_net certificate_support
  LABELS unit threads)

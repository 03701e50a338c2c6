kvd_module(raft_net
  SOURCES
    asio_transport.cc
    deduplicated_log.cc
    codec.cc
    counters.cc
    frame.cc
    handshake.cc
    incoming_connection.cc
    options.cc
    outgoing_connection.cc
    member_list.cc
    peer.cc
    peer_listener.cc
    send_queue.cc
    sender.cc
  LINKS raft_core raft_socket Boost::headers)

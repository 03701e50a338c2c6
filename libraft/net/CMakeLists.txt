kvd_module(raft_net HEADERS asio
  SOURCES
    alarm.cc
    asio_transport.cc
    codec.cc
    counters.cc
    frame.cc
    handshake.cc
    options.cc
    outgoing_connection.cc
    member_key.cc
    member_list.cc
    peer.cc
    peer_listener.cc
    sender.cc
  LINKS raft_core raft_socket Boost::headers OpenSSL::Crypto)

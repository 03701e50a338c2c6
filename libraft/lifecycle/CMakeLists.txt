kvd_module(raft_lifecycle COLD
  SOURCES bootstrap.cc bootstrap_file.cc bootstrap_messages.cc bootstrap_protocol.cc join.cc key_file.cc participant.cc
    peer_port.cc repairs.cc running.cc stage.cc
  LINKS raft_cluster raft_repair)

kvd_module(raft_cluster COLD
  SOURCES admission.cc member_list.cc membership_manager.cc peer_directory.cc peer_poll.cc peer_requests.cc peer_schemes.cc
    peer_url_announcer.cc peers.cc
  LINKS raft_directory raft_membership raft_net raft_repair)

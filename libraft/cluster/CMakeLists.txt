kvd_module(raft_cluster COLD
  SOURCES first_start.cc founding_file.cc member_list.cc membership_manager.cc participant.cc peer_directory.cc
    peer_schemes.cc peer_url_announcer.cc peers.cc repairs.cc
  LINKS raft_directory raft_founding raft_membership raft_net raft_repair)

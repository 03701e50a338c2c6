kvd_module(kv_member
  SOURCES certificates.cc client_servers.cc first_start.cc founding_file.cc last_start.cc member.cc
    member_list.cc move.cc node_options.cc participant.cc peer_schemes.cc peers.cc recovery.cc resync.cc storage.cc
  LINKS kv_backup kv_client kv_directory kv_gateway kv_move raft_founding)

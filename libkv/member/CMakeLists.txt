kvd_module(kv_member COLD HEADERS api
  SOURCES backup_support.cc bootstrap.cc certificates.cc change_waiter.cc client_servers.cc cluster_config.cc last_start.cc member.cc
    move.cc node_options.cc participant.cc peer_schemes.cc recovery.cc repair.cc restored_start.cc resync.cc storage.cc
    access.cc advice.cc settings/numbers.cc settings/preflight.cc settings/rules.cc settings/security.cc
  LINKS kv_backup kv_client kv_directory kv_gateway kv_legacy kv_move raft_lifecycle)

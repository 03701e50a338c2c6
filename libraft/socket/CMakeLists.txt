kvd_module(raft_socket
  SOURCES
    certificate_files.cc certificate_rules.cc endpoint.cc handshakes.cc listen.cc listener.cc lookup.cc new_certificate.cc
    refusal_log.cc stream.cc tls_context.cc tls_options.cc unix_socket.cc
  LINKS raft_base Boost::headers OpenSSL::SSL OpenSSL::Crypto)

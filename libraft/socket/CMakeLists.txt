kvd_module(raft_socket
  SOURCES
    certificate_files.cc certificate_rules.cc event_loop.cc handshakes.cc listener.cc lookup.cc new_certificate.cc
    refusal_log.cc stream.cc system_cas.cc tls_context.cc
  LINKS raft_base Boost::headers OpenSSL::SSL OpenSSL::Crypto)

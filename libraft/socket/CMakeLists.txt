# The part of the module that needs no OpenSSL, for libraft-base.so.
kvd_module(raft_socket_plain HEADERS asio
  SOURCES event_loop.cc handshakes.cc listener.cc lookup.cc refusal_log.cc stream.cc
  LINKS raft_base Boost::headers)

kvd_module(raft_socket HEADERS asio
  SOURCES certificate_files.cc certificate_rules.cc new_certificate.cc openssl_session.cc pem_text.cc
    resumption.cc signed_chains.cc system_cas.cc tls_context.cc
  LINKS raft_base raft_socket_plain Boost::headers OpenSSL::SSL OpenSSL::Crypto)

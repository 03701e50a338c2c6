kvd_module(raft_membership
  SOURCES identity.cc member_table.cc reconfiguration.cc
  LINKS raft_base raft_core OpenSSL::Crypto)

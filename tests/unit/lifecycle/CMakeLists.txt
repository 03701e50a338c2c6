kvd_test(lifecycle_test
  SOURCES bootstrap_protocol_test.cc bootstrap_random_test.cc stage_test.cc
  LINKS raft_lifecycle
  LABELS unit)

kvd_test(cluster_test
  SOURCES admission_test.cc peer_directory_test.cc peer_poll_test.cc peer_url_announcer_test.cc reconfiguration_test.cc url_spelling_test.cc
  LINKS raft_cluster
  LABELS unit)

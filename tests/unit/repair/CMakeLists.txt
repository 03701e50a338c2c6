kvd_test(repair_test
  SOURCES plan_test.cc
  LINKS raft_cluster
  LABELS unit)

kvd_test(repair_test
  SOURCES order_test.cc plan_test.cc
  LINKS raft_node
  LABELS unit)

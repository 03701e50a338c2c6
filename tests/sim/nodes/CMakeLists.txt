kvd_test(sim_nodes_test
  SOURCES host.cc network.cc nodes_test.cc ../cluster/fiber.cc ../cluster/process_clock.cc
  LINKS raft_node test_support single_thread
  LABELS sim
  OPTIMISED)

kvd_test(sim_scenarios_test
  SOURCES admission_test.cc bugs_test.cc copies_test.cc damage_test.cc distance_test.cc lease_test.cc lost_data_test.cc lost_disk_test.cc membership_test.cc
    priority_test.cc raft_test.cc requests_test.cc reverts_test.cc scenario.cc service_test.cc silence_test.cc sleep_test.cc
    slow_disk_test.cc slow_test.cc snapshot_test.cc
  LINKS sim_lib
  LABELS sim
  SPARE_TIME a 2002
  OPTIMISED)

kvd_test(core_test
  SOURCES copied_log_test.cc handover_test.cc lease_test.cc lost_history_test.cc pairs_test.cc priority_test.cc read_round_test.cc
    progress_test.cc restore_test.cc reverts_test.cc scenarios_test.cc silence_test.cc
  LINKS core_support
  LABELS unit)
# Millions of steps: in the optimised build this takes seconds.
kvd_test(core_random_test
  SOURCES random_cluster_test.cc
  LINKS core_support
  LABELS release quick
  OPTIMISED)

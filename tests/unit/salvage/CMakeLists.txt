kvd_test(salvage_test
  SOURCES plan_test.cc salvage_test.cc
  LINKS kvsnap_lib test_support
  LABELS unit)

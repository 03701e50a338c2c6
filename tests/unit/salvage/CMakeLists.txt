kvd_test(salvage_test
  SOURCES salvage_test.cc
  LINKS kvsnap_lib test_support
  LABELS unit)

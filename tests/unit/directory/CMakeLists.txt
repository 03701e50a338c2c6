kvd_test(directory_test
  SOURCES copies_test.cc identity_test.cc lineage_test.cc procedure_test.cc survey_test.cc
  LINKS kv_legacy
  LABELS unit)

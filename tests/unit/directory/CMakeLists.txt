kvd_test(directory_test
  SOURCES identity_test.cc lineage_test.cc procedure_test.cc survey_test.cc
  LINKS kv_legacy
  LABELS unit)

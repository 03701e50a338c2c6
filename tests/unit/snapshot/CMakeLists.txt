kvd_test(snapshot_test
  SOURCES damage_test.cc format_test.cc large_state_test.cc snapshot_rewriter_test.cc state_test.cc stream_test.cc
  LINKS kv_snapshot test_support
  LABELS unit threads)

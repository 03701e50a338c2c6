kvd_test(member_test
  SOURCES certificates_test.cc founding_test.cc last_start_test.cc member_test.cc open_files_test.cc recovery_test.cc
    change_waiter_test.cc settings_test.cc
  LINKS kvd_lib certificate_support test_support
  LABELS unit)

kvd_test(embed_test SOURCES embed_test.cc LINKS kv_member kv_salvage test_support LABELS unit threads)

kvd_test(machine_test
  SOURCES
    alarm_table_test.cc
    auth_test.cc
    authorize_test.cc
    command_compression_test.cc
    command_test.cc
    command_version_test.cc
    complete_state_test.cc
    copy_test.cc
    early_apply_test.cc
    fault_test.cc
    ids_test.cc
    install_crash_test.cc
    install_test.cc
    lease_test.cc
    state_machine_test.cc
    member_table_test.cc
    outcome_codec_test.cc
    partial_snapshot_test.cc
    past_state_test.cc
    result_reader_test.cc
    session_test.cc
    state_hash_test.cc
    txn_test.cc
  LINKS kv_machine test_support
  LABELS unit threads)

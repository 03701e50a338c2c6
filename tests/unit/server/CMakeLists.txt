kvd_test(server_test
  SOURCES
    login_attempt_limiter_test.cc
    authenticator_test.cc
    auth_server_test.cc
    auto_compaction_test.cc
    compaction_waiters_test.cc
    component_registry_test.cc
    condition_tracker_test.cc
    divergence_detector_test.cc
    forwarded_requests_test.cc
    history_compactor_test.cc
    leader_tracker_test.cc
    lease_timers_test.cc
    jwt_test.cc
    lease_message_test.cc
    lease_server_test.cc
    lost_member_test.cc
    passwords_test.cc
    peer_directory_test.cc
    peer_url_announcer_test.cc
    state_hash_message_test.cc
    promotion_test.cc
    proposed_writes_test.cc
    reconfiguration_test.cc
    replica_server_test.cc
    session_server_test.cc
    space_monitor_test.cc
    space_policy_test.cc
    state_comparison_test.cc
    token_table_test.cc
    version_monitor_test.cc
    pending_requests_test.cc
    watch_service_test.cc
    write_load_test.cc
  NO_UNITY_BUILD reconfiguration_test.cc pending_requests_test.cc watch_service_test.cc
  LINKS kv_server node_support test_support leveldb::leveldb memenv
  LABELS unit threads)

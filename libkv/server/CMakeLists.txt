kvd_module(kv_server
  SOURCES
    component_message.cc replica_server.cc waiting_writes.cc watch_service.cc
    authentication/auth_failure_log.cc authentication/authenticator.cc authentication/jwt.cc
    authentication/login_attempt_limiter.cc authentication/password_thread.cc authentication/passwords.cc
    authentication/password_cache.cc authentication/token_table.cc
    leases/lease_service.cc leases/lease_timers.cc
    requests/leader_tracker.cc requests/requests.cc
    serving/gate.cc serving/judge.cc
  COLD_SOURCES
    divergence/divergence_detector.cc divergence/state_comparison.cc
    health/condition.cc health/damage_monitor.cc health/health_monitor.cc
    membership/key_publisher.cc membership/membership_requests.cc membership/version_monitor.cc membership/voter_names.cc
    space/auto_compaction.cc space/disk_monitor.cc space/history_compactor.cc
    space/shared_quota.cc space/space_monitor.cc space/space_policy.cc
  LINKS kv_auth kv_lease kv_machine kv_watch raft_cluster raft_replica OpenSSL::Crypto Boost::json PkgConfig::CRYPT)

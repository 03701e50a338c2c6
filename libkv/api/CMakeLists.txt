kvd_module(kv_api HEADERS api
  SOURCES
    call/caller.cc call/election_gate.cc call/errors.cc call/methods.cc call/request_log.cc
    call/rerouting.cc
    kv/decode.cc kv/encode.cc kv/history_service.cc kv/kv_service.cc kv/large_response.cc
    kv/range_stream.cc kv/reads.cc kv/sessions.cc
    leases/keep_alive_stream.cc leases/lease_service.cc
    locks/election_service.cc locks/queue_waiter.cc locks/recipe.cc
    monitoring/call_counters.cc
    watch/watch_service.cc
  COLD_SOURCES
    audit_log.cc http_pages.cc metrics.cc
    auth/auth_service.cc auth/http_access.cc
    maintenance/cluster_service.cc maintenance/maintenance_service.cc maintenance/snapshot_service.cc
    monitoring/health_service.cc monitoring/load_service.cc monitoring/process_stats.cc
  LINKS kv_auth kv_etcd kv_lease kv_proto kv_rpc kv_server kv_session kv_snapshot kv_version kv_watch prometheus-cpp::core)

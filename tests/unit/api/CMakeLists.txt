kvd_test(api_test
  SOURCES
    access_test.cc
    auth_service_test.cc
    cluster_service_test.cc
    encode_test.cc
    errors_test.cc
    hash_service_test.cc
    history_service_test.cc
    audit_log_test.cc
    http_access_test.cc
    http_pages_test.cc
    metrics_renderer_test.cc
    keep_alive_stream_test.cc
    large_response_test.cc
    lease_service_test.cc
    lock_election_test.cc
    metrics_test.cc
    peer_urls_test.cc
    range_stream_test.cc
    request_log_test.cc
    services_test.cc
    sessions_test.cc
    snapshot_service_test.cc
    validate_test.cc
    watch_service_test.cc
  LINKS kv_api leveldb::leveldb
  LABELS unit threads)

kvd_test(watch_test
  SOURCES
    event_test.cc
    history_cache_test.cc
    hub_history_test.cc
    hub_progress_test.cc
    hub_test.cc
    recent_revisions_test.cc
    watch_index_test.cc
  LINKS kv_watch protobuf::libprotobuf kv_proto
  LABELS unit)

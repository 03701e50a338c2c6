kvd_module(kv_watch
  SOURCES
    backlog.cc
    event.cc
    history_cache.cc
    hub.cc
    hub_compaction.cc
    hub_events.cc
    hub_progress.cc
    watch_index.cc
  LINKS raft_base kv_mvcc)

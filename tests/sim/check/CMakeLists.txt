target_sources(sim_lib PRIVATE
  auth_model.cc
  kv_checks.cc
  linearizability.cc
  log_image.cc
  log_tree.cc
  kv_model.cc
  outcome_text.cc
  raft_checks.cc
  session_model.cc
  watch_checks.cc)

target_sources(sim_lib PRIVATE
  auth_clients.cc
  clients.cc
  deposed_faults.cc
  faults.cc
  first_starts.cc
  history.cc
  lease_clients.cc
  membership_faults.cc
  network.cc
  node.cc
  node_stages.cc
  node_watches.cc
  process_clock.cc
  session_clients.cc
  watch_clients.cc
  cluster.cc)

target_sources(sim_lib PRIVATE
  aftermath.cc
  availability.cc
  coverage.cc
  lost_majority.cc
  options.cc
  recovery.cc
  roaming_client.cc
  runner.cc
  seed.cc)

kvd_module(raft_core
  SOURCES
    candidate.cc
    copied_log.cc
    core.cc
    describe.cc
    follower.cc
    leader.cc
    leader_membership.cc
    leader_pairs.cc
    leader_replies.cc
    leader_transfer.cc
    log_view.cc
    membership.cc
    options.cc
    priority.cc
    progress.cc
    reverts.cc
    shared_state.cc
    term_starts.cc
  LINKS raft_base)
target_compile_options(raft_core PRIVATE -fno-exceptions)
set_target_properties(raft_core PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)

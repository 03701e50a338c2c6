kvd_module(raft_replica
  SOURCES
    applier.cc
    compaction_policy.cc
    driver.cc
    inbox.cc
    options.cc
    proposed_writes.cc
    replica.cc
    snapshot_receiver.cc
    snapshot_senders.cc
    snapshot_worker.cc
  LINKS raft_core raft_log raft_net)

kvd_module(raft_node
  SOURCES
    applier.cc
    driver.cc
    inbox.cc
    compaction_policy.cc
    member_commands.cc
    memory_state_machine.cc
    node.cc
    node_directory.cc
    node_participant.cc
    node_run.cc
    replica.cc
    snapshot_worker.cc
    snapshot_receiver.cc
    snapshot_senders.cc
  LINKS raft_cluster raft_core raft_legacy raft_log raft_net)

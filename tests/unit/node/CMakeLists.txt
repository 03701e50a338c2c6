kvd_test(node_test
  SOURCES driver_test.cc compaction_policy_test.cc hostile_messages_test.cc inbox_test.cc node_state_machine_test.cc
    member_commands_test.cc node_cluster_test.cc node_directory_test.cc node_test.cc outbox_test.cc pending_reads_test.cc
    proposal_queue_test.cc proposed_writes_test.cc replica_test.cc snapshot_receiver_test.cc snapshot_senders_test.cc
    disk_state_test.cc node_misuse_test.cc repair_end_test.cc
  LINKS raft_node node_support certificate_support
  LABELS unit threads)

kvd_module(raft_node
  SOURCES
    member_commands.cc
    memory_state_machine.cc
    node.cc
    node_directory.cc
    node_participant.cc
    node_run.cc
  LINKS raft_lifecycle raft_legacy raft_replica)

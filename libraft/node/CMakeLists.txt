kvd_module(raft_node
  SOURCES
    member_commands.cc
    node.cc
    node_directory.cc
    node_participant.cc
    node_run.cc
    node_state_machine.cc
    state_file.cc
  LINKS raft_lifecycle raft_legacy raft_replica)

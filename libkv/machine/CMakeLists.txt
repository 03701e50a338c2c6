kvd_module(kv_machine
  SOURCES
    command_version.cc state_machine.cc
    apply/apply_entry.cc apply/apply_kv.cc apply/authorize.cc apply/unread_results.cc
    encoding/command_codec.cc encoding/command_describe.cc encoding/outcome_codec.cc
    states/complete_state.cc states/partial_snapshot.cc states/past_state.cc
    states/state_directory.cc states/state_machine_open.cc
    tables/alarm_table.cc tables/ids.cc tables/member_table.cc
  LINKS raft_base raft_core raft_log raft_membership kv_auth kv_lease kv_mvcc kv_session kv_snapshot leveldb::leveldb OpenSSL::Crypto)

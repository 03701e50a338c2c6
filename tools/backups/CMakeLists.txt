# Reads snapshots and backups wherever they are, for kvctl, kvsnap and kvwal.
kvd_module(tools_backups
  SOURCES backups.cc confirmation.cc directory.cc etcd_input.cc keys.cc member_input.cc new_directory.cc open_input.cc remote.cc
          summary.cc target_state.cc verify.cc
  LINKS tools_common kv_backup kv_etcd kv_member kv_salvage)

# Everything except main(), so that the tests can link to it.
kvd_module(kvsnap_lib
  SOURCES backup_commands.cc backups.cc convert.cc directory.cc etcd_input.cc info.cc key_commands.cc keys.cc member_input.cc
          new_cluster.cc new_directory.cc open_input.cc remote.cc restore.cc salvage.cc summary.cc ../../libkv/backup/restore.cc upload.cc
          uploader.cc verify.cc
  LINKS tools_archive tools_common raft_disk raft_log kv_etcd kv_directory kv_machine kv_member kv_mvcc kv_salvage kv_snapshot)
kvd_tool(kvsnap SOURCES main.cc LINKS kvsnap_lib)
target_compile_definitions(kvsnap PRIVATE KVD_VERSION="${PROJECT_VERSION}")

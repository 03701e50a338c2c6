kvd_test(kvd_config_test
  SOURCES durable_file_test.cc join_token_test.cc kvd_config_test.cc kvd_etcd_settings_test.cc kvd_join_test.cc kvd_log_test.cc
    kvd_notify_test.cc kvd_preflight_test.cc kvd_log_queue_test.cc kvd_reload_test.cc kvd_systemd_test.cc
  LINKS kvd_lib certificate_support test_support
  LABELS unit)
kvd_test(kvctl_test
  SOURCES
    escape_test.cc fake_etcd.cc histogram_test.cc id_test.cc importer_test.cc key_restorer_test.cc kvctl_member_test.cc kvctl_test.cc
    member_lookup_test.cc mirror_writer_test.cc options_test.cc output_test.cc requests_test.cc atomic_file_test.cc text_test.cc txn_parser_test.cc
    find_most_nodes_test.cc findings_test.cc input_parsers_test.cc kubernetes_test.cc status_view_test.cc streaming_test.cc top_view_test.cc
  LINKS kvctl_lib
  LABELS unit threads)
target_link_libraries(kvctl_test PRIVATE util)  # openpty(), before glibc 2.34
kvd_test(sources_test SOURCES sources_test.cc LINKS tools_common LABELS unit)
kvd_test(version_check_test SOURCES version_check_test.cc LINKS tools_backups LABELS unit)
kvd_test(system_member_test SOURCES system_member_test.cc LINKS tools_backup_service raft_log kv_directory test_support LABELS unit)

kvd_test(client_test
  SOURCES client_calls_test.cc client_test.cc error_class_test.cc failover_test.cc fake_watch_server.cc watcher_test.cc
          ../tools/fake_etcd.cc
  LINKS kvctl_lib PkgConfig::NGHTTP2
  LABELS unit threads)
kvd_test(client_sharing_test
  SOURCES failover_rules_test.cc lease_table_test.cc sharing_test.cc watch_table_test.cc
  LINKS kv_member test_support
  LABELS unit)

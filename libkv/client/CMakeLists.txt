kvd_module(kv_client HEADERS api
  SOURCES client.cc connect_error.cc delivery.cc dialer.cc endpoint.cc error_class.cc failover.cc held_key.cc keys.cc lease.cc
          lease_hub.cc lease_table.cc lock.cc loss_handler.cc pages.cc snapshot.cc stream_connection.cc watch_hub.cc
          watch_table.cc watcher.cc
  LINKS raft_base kv_proto kv_rpc)

find_package(ZLIB REQUIRED GLOBAL)

kvd_module(kv_rpc
  SOURCES
    block_cache.cc client_call.cc client_connection.cc client_loop.cc client_socket.cc client_status.cc channel.cc
    rate_limiter.cc
    grpc_call.cc grpc_frame.cc gzip.cc h2_callbacks.cc h2_http_stream.cc h2_memory.cc h2_server.cc h2_session.cc
    http_exchange.cc http_get.cc http1_server.cc http_text.cc inbox.cc keepalive.cc loop.cc metadata.cc percent.cc registry.cc
    request_head.cc send_queue.cc server.cc server_connection.cc server_worker.cc status.cc
    timeout.cc timer_wheel.cc transport.cc
  LINKS raft_base raft_socket Boost::headers PkgConfig::NGHTTP2 ZLIB::ZLIB)

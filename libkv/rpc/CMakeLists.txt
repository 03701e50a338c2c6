find_package(ZLIB REQUIRED GLOBAL)

kvd_module(kv_rpc HEADERS asio
  SOURCES
    metadata.cc rate_limiter.cc server.cc status.cc
    client/channel.cc client/client_connection.cc client/client_socket.cc
    grpc/grpc_call.cc grpc/grpc_frame.cc grpc/grpc_headers.cc grpc/gzip.cc
    http/http1_server.cc http/http_exchange.cc http/http_get.cc http/http_text.cc http/request_head.cc http/request_target.cc
    http2/h2_http_stream.cc http2/h2_server.cc
    http2/h2_session.cc http2/send_queue.cc
    local/local_call.cc local/local_channel.cc local/local_connection.cc
    loop/loop.cc loop/transport.cc
    server/connection_room.cc server/server_connection.cc server/server_worker.cc
    server/slow_tasks.cc server/stall_monitor.cc server/stall_rule.cc
  LINKS raft_base raft_socket Boost::headers PkgConfig::NGHTTP2 ZLIB::ZLIB)

if(BUILD_SHARED_LIBS)
  kvd_module(kv_rpc_tls_loader SOURCES tls_loader.cc LINKS raft_socket)
  target_compile_definitions(kv_rpc_tls_loader PRIVATE KVD_TLS_LIBRARY="libraft.so.${KVD_SOVERSION}")
endif()

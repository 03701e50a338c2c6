kvd_module(kv_gateway HEADERS api
  SOURCES from_json.cc gateway.cc json_stream.cc request_reader.cc result_lines.cc routes.cc websocket.cc websocket_frames.cc
  LINKS kv_api kv_json Boost::json OpenSSL::Crypto)

kvd_test(gateway_test
  SOURCES json_test.cc routes_test.cc websocket_frames_test.cc
  LINKS kv_gateway
  LABELS unit)

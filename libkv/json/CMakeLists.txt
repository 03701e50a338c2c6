kvd_module(kv_json HEADERS api
  SOURCES message.cc writer.cc
  LINKS raft_base kv_proto)

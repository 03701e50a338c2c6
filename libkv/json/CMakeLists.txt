kvd_module(kv_json
  SOURCES message.cc writer.cc
  LINKS raft_base kv_proto)

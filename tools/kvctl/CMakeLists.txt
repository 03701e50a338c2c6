# Everything except main(), so that the tests can link to it. A new command needs no change here.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cc)
list(FILTER sources EXCLUDE REGEX "/main.cc$")
kvd_module(kvctl_lib
  SOURCES ${sources}
  LINKS tools_backups tools_common raft_socket kv_client kv_rpc kv_etcd kv_proto kv_snapshot Boost::json)
kvd_tool(kvctl SOURCES main.cc LINKS kvctl_lib)

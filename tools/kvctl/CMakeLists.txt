# The DNS resolver of the C library.
add_library(System::resolv INTERFACE IMPORTED GLOBAL)
target_link_libraries(System::resolv INTERFACE resolv)

# Everything except main(), so that the tests can link to it. A new command needs no change here.
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cc)
list(FILTER sources EXCLUDE REGEX "/main.cc$")
kvd_module(kvctl_lib
  SOURCES ${sources}
  NO_UNITY_BUILD cluster/discovery.cc  # resolv.h has macros such as DELETE
  LINKS tools_backups tools_common raft_socket kv_client kv_rpc kv_etcd kv_proto kv_snapshot Boost::json System::resolv)
kvd_tool(kvctl SOURCES main.cc LINKS kvctl_lib)

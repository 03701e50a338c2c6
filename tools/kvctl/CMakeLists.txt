# The DNS resolver of the C library.
add_library(System::resolv INTERFACE IMPORTED GLOBAL)
target_link_libraries(System::resolv INTERFACE resolv)

# A new command needs no change here. Those that need more than the client parts of the libraries, and the long-running ones in
# the same folders, are not in the program itself (main.cc).
file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cc)
file(GLOB library_sources CONFIGURE_DEPENDS auth/cert*.cc files/*.cc transfer/*.cc)
file(GLOB bench_sources CONFIGURE_DEPENDS bench/*.cc)
list(REMOVE_ITEM sources ${library_sources} ${bench_sources} ${CMAKE_CURRENT_SOURCE_DIR}/main.cc)
kvd_module(kvctl_client COLD HEADERS api
  SOURCES ${sources}
  NO_UNITY_BUILD cluster/discovery.cc  # resolv.h has macros such as DELETE
  LINKS tools_common raft_disk kv_client kv_rpc kv_proto System::resolv)
# Fully optimised, because it may share its CPU with the servers that it measures.
kvd_module(kvctl_bench HEADERS api SOURCES ${bench_sources} LINKS kvctl_client)
# Everything except main(), so that the tests can link to it. The parts refer to each other, so one archive has them all.
kvd_module(kvctl_lib COLD HEADERS api
  SOURCES ${library_sources} $<TARGET_OBJECTS:kvctl_client> $<TARGET_OBJECTS:kvctl_bench>
  LINKS kvctl_bench kvctl_client tools_backups raft_socket kv_etcd kv_snapshot Boost::json)

if(NOT BUILD_SHARED_LIBS)
  kvd_tool(kvctl COLD HEADERS api SOURCES main.cc LINKS kvctl_lib)
  return()
endif()
kvd_resolve_links(library_modules library_objects library_links kvctl_lib)
# Of an inline function that several objects have, the linker keeps the first copy.
kvd_shared_object(kvctl-commands $<TARGET_OBJECTS:kvctl_bench> ${library_objects})
target_link_libraries(kvctl-commands PRIVATE kv ${library_links})
kvd_tool(kvctl CLIENT COLD HEADERS api SOURCES main.cc LINKS kvctl_client)
# The dynamic linker searches the libraries in this order, and these two define most of the symbols that it looks up.
target_link_options(kvctl PRIVATE
  "LINKER:--push-state,--no-as-needed,$<TARGET_FILE:protobuf::libprotobuf>$<$<CXX_COMPILER_ID:GNU>:$<COMMA>-lstdc++>,--pop-state")
target_include_directories(kvctl SYSTEM PRIVATE ${PROJECT_BINARY_DIR}/proto)
target_compile_definitions(kvctl PRIVATE KVCTL_LIBRARY="libkvctl-commands.so.${KVD_SOVERSION}")
add_dependencies(kvctl kvctl-commands)

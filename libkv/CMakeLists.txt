# From the inside out; a module links only modules above it in this list.
add_subdirectory(version)
add_subdirectory(etcd/bbolt)
add_subdirectory(mvcc)
add_subdirectory(watch)
add_subdirectory(snapshot)
add_subdirectory(lease)
add_subdirectory(session)
add_subdirectory(auth)
add_subdirectory(machine)
add_subdirectory(salvage)
add_subdirectory(api/proto)
add_subdirectory(json)
add_subdirectory(etcd)
add_subdirectory(server)
add_subdirectory(rpc)
add_subdirectory(client)
add_subdirectory(api)
add_subdirectory(gateway)
add_subdirectory(directory)
add_subdirectory(legacy)
add_subdirectory(backup)
add_subdirectory(move)
add_subdirectory(member)

kvd_compile_together(kv_watch kv_snapshot kv_lease kv_session kv_auth kv_machine)
kvd_compile_together(kv_json kv_client)
kvd_compile_together(kv_gateway kv_api)
kvd_compile_together(kv_bbolt kv_etcd kv_directory kv_legacy kv_salvage kv_backup kv_move kv_member COLD_SOURCES_OF kv_api kv_server)

kvd_library(kv
  LINKS kv_api kv_backup kv_client kv_gateway kv_member kv_salvage
  ON raft
  CLIENT_PART kv-client kv_client kv_json kv_proto kv_rpc kv_rpc_tls_loader kv_version
  DESCRIPTION "kvd's key-value store, server and client, for embedding"
  HEADERS libkv/client/lock.h libkv/client/pages.h libkv/client/snapshot.h libkv/client/txn.h libkv/client/watcher.h
          libkv/member/embed.h
  PKGCONFIG protobuf
  PACKAGES ${KVD_PROTOBUF_PACKAGE})
target_include_directories(kv SYSTEM INTERFACE $<BUILD_INTERFACE:${PROJECT_BINARY_DIR}/proto>)
target_link_libraries(kv INTERFACE protobuf::libprotobuf)

# The messages of the etcd v3 API and of kvd's extensions. The generated headers are included like "libkv/api/proto/rpc.pb.h".
# Generated code is compiled without kvd_warnings.
set(protos auth.proto election.proto health.proto history.proto kv.proto lease.proto load.proto lock.proto rpc.proto sessions.proto)
set(generated)
foreach(proto ${protos})
  string(REPLACE .proto "" stem ${proto})
  set(out ${PROJECT_BINARY_DIR}/proto/libkv/api/proto/${stem})
  add_custom_command(
    OUTPUT ${out}.pb.cc ${out}.pb.h
    COMMAND ${CMAKE_COMMAND} -E make_directory ${PROJECT_BINARY_DIR}/proto
    COMMAND protobuf::protoc -I${PROJECT_SOURCE_DIR} --cpp_out=dllexport_decl=KV_EXPORT:${PROJECT_BINARY_DIR}/proto
            libkv/api/proto/${proto}
    COMMAND sed -i "s|^// @@protoc_insertion_point(includes)|#include \"libkv/export.h\"|" ${out}.pb.h
    WORKING_DIRECTORY ${PROJECT_SOURCE_DIR}
    DEPENDS ${proto}
    VERBATIM
    COMMENT "Generating ${stem}.pb.cc")
  list(APPEND generated ${out}.pb.cc)
endforeach()
add_custom_target(kvd_proto_sources DEPENDS ${generated})
add_library(kvd_proto_headers INTERFACE)  # for the precompiled headers (kvd_compile)
add_dependencies(kvd_proto_headers kvd_proto_sources)
target_include_directories(kvd_proto_headers SYSTEM INTERFACE ${PROJECT_BINARY_DIR}/proto)
target_link_libraries(kvd_proto_headers INTERFACE protobuf::libprotobuf)

add_library(kv_proto STATIC ${generated})
add_dependencies(kv_proto kvd_proto_sources)
set_target_properties(kv_proto PROPERTIES UNITY_BUILD OFF)  # generated sources have local names in common
target_include_directories(kv_proto SYSTEM PUBLIC ${PROJECT_BINARY_DIR}/proto)
target_link_libraries(kv_proto PUBLIC kvd_flags protobuf::libprotobuf)
kvd_compile(kv_proto HEADERS api)

# protoc generates no C++ code for services. methods.pb.h has their methods, as constants. The comment behind a method
# says whether a client may repeat it (kv::Idempotency).
set(count 0)
foreach(proto ${protos})
  file(STRINGS ${proto} lines REGEX "^(package|service|  rpc) ")
  foreach(line IN LISTS lines)
    set(idempotency kNotIdempotent)
    if(line MATCHES "// idempotent$")
      set(idempotency kIdempotent)
    elseif(line MATCHES "// deduplicated$")
      set(idempotency kDeduplicated)
    endif()
    if(line MATCHES "^package (.+);")
      set(package ${CMAKE_MATCH_1})
      string(REPLACE . :: namespace ${package})
    elseif(line MATCHES "^service ([A-Za-z]+)")
      set(service ${CMAKE_MATCH_1})
    elseif(line MATCHES "rpc ([A-Za-z]+)\\((stream )?([A-Za-z]+)\\) returns \\((stream )?([A-Za-z]+)\\)")
      math(EXPR count "${count} + 1")
      string(APPEND methods "
namespace ${namespace} {
class ${CMAKE_MATCH_3};
class ${CMAKE_MATCH_5};
namespace ${service} {
inline constexpr ::kv::RpcMethod<${CMAKE_MATCH_3}, ${CMAKE_MATCH_5}> ${CMAKE_MATCH_1}{\"/${package}.${service}/${CMAKE_MATCH_1}\", ::kv::Idempotency::${idempotency}};
}
")
      if(NOT CMAKE_MATCH_4)
        string(APPEND methods "constexpr auto method_of(const ${CMAKE_MATCH_3}&) { return ${service}::${CMAKE_MATCH_1}; }\n")
      endif()
      string(APPEND methods "}  // namespace ${namespace}\n")
    endif()
  endforeach()
endforeach()
configure_file(methods.pb.h.in ${PROJECT_BINARY_DIR}/proto/libkv/api/proto/methods.pb.h @ONLY)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${protos})

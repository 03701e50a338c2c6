# Every build looks up the commit. If it has changed, only this one small source is compiled again.
set(source ${CMAKE_CURRENT_BINARY_DIR}/version.cc)
add_custom_target(kv_version_source BYPRODUCTS ${source} VERBATIM COMMENT "Looking up the commit"
  COMMAND ${CMAKE_COMMAND} -DROOT=${KVD_ROOT} -DVERSION=${PROJECT_VERSION} -DOUTPUT=${source} -P ${CMAKE_CURRENT_SOURCE_DIR}/generate.cmake)
kvd_module(kv_version SOURCES ${source} NO_UNITY_BUILD ${source})
add_dependencies(kv_version kv_version_source)

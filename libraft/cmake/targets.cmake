# The functions that define modules, libraries and programs.

# All builds except dev compile the sources of a target as one file (CMAKE_UNITY_BUILD), which takes less than half of the
# time. If file-local names of two sources clash, which causes an error that names both, list one of them under NO_UNITY_BUILD.
function(kvd_exclude_from_unity_build)
  if(ARGN)
    set_source_files_properties(${ARGN} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
  endif()
endfunction()

# kvd_precompiled(NAME HEADER ...): headers that are parsed once for all targets that reuse them from NAME. Parsing them for
# each target would take half of the build time.
file(CONFIGURE OUTPUT ${PROJECT_BINARY_DIR}/empty.cc CONTENT "")
function(kvd_precompiled name)
  add_library(${name} OBJECT ${PROJECT_BINARY_DIR}/empty.cc)
  target_link_libraries(${name} PRIVATE kvd_flags kvd_warnings)
  target_precompile_headers(${name} PRIVATE ${ARGN})
endfunction()
set(KVD_HEADERS
  <algorithm> <array> <atomic> <charconv> <chrono> <condition_variable> <deque> <expected> <filesystem> <fstream>
  <functional> <future> <map> <memory> <mutex> <optional> <set> <span> <sstream> <string> <string_view> <thread>
  <unordered_map> <utility> <variant> <vector>)
set(KVD_HEADERS_asio
  <boost/asio/buffer.hpp> <boost/asio/connect.hpp> <boost/asio/error.hpp> <boost/asio/io_context.hpp>
  <boost/asio/ip/tcp.hpp> <boost/asio/post.hpp> <boost/asio/steady_timer.hpp> <boost/asio/write.hpp>)
set(KVD_HEADERS_api <libkv/api/proto/rpc.pb.h>)
kvd_precompiled(kvd_headers ${KVD_HEADERS})

# kvd_compile(TARGET [COLD] [HEADERS asio|api]): lets a target reuse the precompiled standard headers, and those of Asio or of
# the API's messages. COLD is for code that a server does not run for each request. A release build optimises and inlines it less,
# which takes 60% of the time. The precompiled headers need the same options, or their functions are inlined as before.
function(kvd_compile target)
  cmake_parse_arguments(CODE "COLD" "HEADERS" "" ${ARGN})
  set(parts kvd_headers ${CODE_HEADERS})
  set(options)
  if(CODE_COLD AND CMAKE_BUILD_TYPE STREQUAL "Release")
    list(APPEND parts cold)
    set(options -O1 "$<$<CXX_COMPILER_ID:GNU>:--param=large-unit-insns=1000$<SEMICOLON>--param=inline-unit-growth=5>")
    set_target_properties(${target} PROPERTIES KVD_COLD ON)
  endif()
  list(JOIN parts _ headers)
  if(NOT TARGET ${headers})
    kvd_precompiled(${headers} ${KVD_HEADERS} ${KVD_HEADERS_${CODE_HEADERS}})
    target_compile_options(${headers} PRIVATE ${options})
    if(CODE_HEADERS STREQUAL "api")
      target_link_libraries(${headers} PRIVATE kvd_proto_headers)
    elseif(CODE_HEADERS STREQUAL "asio")
      target_link_libraries(${headers} PRIVATE Boost::headers)
    endif()
  endif()
  target_compile_options(${target} PRIVATE ${options})
  target_precompile_headers(${target} REUSE_FROM ${headers})
endfunction()

# kvd_module(NAME [COLD] [HEADERS ...] SOURCES ... [COLD_SOURCES ...] LINKS ... [NO_UNITY_BUILD ...]): a module, which is built as a
# static library. It may include headers of the modules that it links; tests/tidy checks this. COLD_SOURCES are the cold part of a
# large module, which kvd_compile_together can take out of it.
function(kvd_module name)
  cmake_parse_arguments(MODULE "" "" "SOURCES;COLD_SOURCES;LINKS;NO_UNITY_BUILD" ${ARGN})
  kvd_exclude_from_unity_build(${MODULE_NO_UNITY_BUILD})
  add_library(${name} STATIC ${MODULE_SOURCES} ${MODULE_COLD_SOURCES})
  set_target_properties(${name} PROPERTIES KVD_COLD_SOURCES "${MODULE_COLD_SOURCES}")
  target_link_libraries(${name} PUBLIC kvd_flags ${MODULE_LINKS} PRIVATE kvd_warnings)
  kvd_compile(${name} ${MODULE_UNPARSED_ARGUMENTS})
endfunction()

# kvd_compile_together(MODULE... [COLD_SOURCES_OF MODULE...]): in a unity build, compiles the sources of these modules as one file, with
# the options of the last one. Each file instantiates and compiles the same templates of the standard library again, and for a small
# module that is most of the work. The last module gets the code, and the others link to it, so their users notice nothing. All of them
# must belong to the same shared library or program.
function(kvd_compile_together)
  if(NOT CMAKE_UNITY_BUILD)
    return()
  endif()
  cmake_parse_arguments(GROUP "" "" COLD_SOURCES_OF ${ARGN})
  list(POP_BACK GROUP_UNPARSED_ARGUMENTS last)
  foreach(module ${GROUP_UNPARSED_ARGUMENTS} ${GROUP_COLD_SOURCES_OF})
    get_target_property(sources ${module} SOURCES)
    if(module IN_LIST GROUP_COLD_SOURCES_OF)
      get_target_property(moved ${module} KVD_COLD_SOURCES)
      list(REMOVE_ITEM sources ${moved})
      set_target_properties(${module} PROPERTIES SOURCES "${sources}")
    else()
      set(moved ${sources})
      set_target_properties(${module} PROPERTIES SOURCES ${PROJECT_BINARY_DIR}/empty.cc UNITY_BUILD OFF DISABLE_PRECOMPILE_HEADERS ON)
    endif()
    get_target_property(directory ${module} SOURCE_DIR)
    list(TRANSFORM moved PREPEND ${directory}/)
    target_sources(${last} PRIVATE ${moved})
    foreach(property LINK_LIBRARIES INTERFACE_LINK_LIBRARIES)
      set_property(TARGET ${module} APPEND PROPERTY ${property} ${last})
      set_property(TARGET ${last} APPEND PROPERTY ${property} ${module})
    endforeach()
  endforeach()
endfunction()

# kvd_resolve_links(MODULES OBJECTS EXTERNAL LINK...): resolves a list of links and everything that these link to. Returns the
# modules of libraft and libkv, the objects of all other modules, and the external libraries.
function(kvd_resolve_links modules_out objects_out external_out)
  set(todo ${ARGN})
  while(todo)
    list(POP_FRONT todo link)
    if(link IN_LIST seen OR link MATCHES "^kvd_flags$|kvd_warnings")
      continue()
    endif()
    list(APPEND seen ${link})
    if(NOT link MATCHES "^[a-z_]+$")
      list(APPEND external ${link})
      continue()
    endif()
    get_target_property(next ${link} INTERFACE_LINK_LIBRARIES)
    list(APPEND todo ${next})
    if(link MATCHES "^(raft|kv)_")
      list(APPEND modules ${link})
    else()
      list(APPEND objects $<TARGET_OBJECTS:${link}>)
    endif()
  endwhile()
  set(${modules_out} ${modules} PARENT_SCOPE)
  set(${objects_out} ${objects} PARENT_SCOPE)
  set(${external_out} ${external} PARENT_SCOPE)
endfunction()

# kvd_library(NAME LINKS ... [ON LIBRARY] ...): the shared library lib${NAME}.so. It consists of the modules LINKS and of those
# that they depend on, except for the modules in the library ON, which it links to. It exports the symbols that are marked with
# the macro in its export.h and permitted by its exports.map. The binary interface may change with each minor version before 1.0,
# so the SONAME contains it. Without BUILD_SHARED_LIBS, the target kvd::${NAME} stands for the static modules.
# CLIENT_PART PART MODULE... moves the modules that clients need into lib${PART}.so, so that a client loads nothing else.
# The other arguments are described in libraft/install/library.cmake.
function(kvd_library name)
  cmake_parse_arguments(LIBRARY "" "ON;DESCRIPTION" "LINKS;CLIENT_PART;HEADERS;PKGCONFIG;PACKAGES" ${ARGN})
  if(BUILD_SHARED_LIBS)
    kvd_shared_library()
  else()
    add_library(${name} INTERFACE)
    list(TRANSFORM LIBRARY_LINKS REPLACE "(.+)" "$<LINK_ONLY:\\1>")
    target_link_libraries(${name} INTERFACE ${LIBRARY_LINKS} ${LIBRARY_ON})
  endif()
  add_library(kvd::${name} ALIAS ${name})
  target_include_directories(${name} INTERFACE $<BUILD_INTERFACE:${KVD_ROOT}>)
  target_compile_features(${name} INTERFACE cxx_std_23)
endfunction()

# kvd_shared_object(NAME OBJECT...): lib${NAME}.so, with the exports.map of the current directory.
function(kvd_shared_object name)
  add_library(${name} SHARED ${ARGN})
  target_link_libraries(${name} PRIVATE kvd_flags ${CMAKE_DL_LIBS})
  target_link_options(${name} PRIVATE
    -Wl,--version-script=${CMAKE_CURRENT_SOURCE_DIR}/exports.map -Wl,-Bsymbolic-functions -Wl,--no-undefined)
  set_target_properties(${name} PROPERTIES
    LINKER_LANGUAGE CXX
    LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/exports.map
    VERSION ${PROJECT_VERSION}
    SOVERSION ${KVD_SOVERSION})
  if(KVD_INSTALL)
    # The libraries are in one directory. Each further path would cost system calls at every start.
    list(REMOVE_ITEM CMAKE_INSTALL_RPATH ${KVD_PROGRAM_RPATH})
    list(APPEND CMAKE_INSTALL_RPATH $ORIGIN)
    set_target_properties(${name} PROPERTIES INSTALL_RPATH "${CMAKE_INSTALL_RPATH}")
  endif()
endfunction()

function(kvd_shared_library)
  kvd_resolve_links(modules objects external ${LIBRARY_LINKS})
  list(POP_FRONT LIBRARY_CLIENT_PART part)
  list(FILTER modules INCLUDE REGEX "^${name}_")
  list(REMOVE_ITEM modules ${LIBRARY_CLIENT_PART})
  # Of an inline function that several modules have, the linker keeps the first copy, which should be the fully optimised one.
  foreach(module ${modules})
    get_target_property(is_cold ${module} KVD_COLD)
    if(is_cold)
      list(REMOVE_ITEM modules ${module})
      list(APPEND modules ${module})
    endif()
  endforeach()
  list(TRANSFORM modules REPLACE "(.+)" "$<TARGET_OBJECTS:\\1>")
  list(TRANSFORM LIBRARY_CLIENT_PART REPLACE "(.+)" "$<TARGET_OBJECTS:\\1>")
  kvd_shared_object(${part} ${LIBRARY_CLIENT_PART})
  kvd_shared_object(${name} ${modules})
  set_target_properties(${name} PROPERTIES KVD_CLIENT_PART ${part})
  if(LIBRARY_ON)
    get_target_property(lower_part ${LIBRARY_ON} KVD_CLIENT_PART)
    target_link_libraries(${part} PUBLIC ${lower_part})
    # The part loads that library for TLS. Others' programs list it anyway, as they may be packaged with what ldd prints.
    target_link_options(${name} INTERFACE "LINKER:--push-state,--no-as-needed,$<TARGET_FILE:$<TARGET_NAME:${LIBRARY_ON}>>,--pop-state")
  endif()
  target_link_libraries(${part} PRIVATE ${external})
  target_link_libraries(${name} PUBLIC ${part} ${LIBRARY_ON} PRIVATE ${external})
  if(KVD_INSTALL)
    kvd_install_library()
  endif()
endfunction()

# kvd_tool(NAME [STATIC_MODULES|CLIENT] [COLD] [HEADERS ...] SOURCES ... LINKS ...): a program in bin/. It uses the shared libraries
# for all that it needs of libraft and libkv. With STATIC_MODULES, it links to the modules themselves. This is for tests that use
# functions that are not exported. With CLIENT, it links only to the client parts of the libraries.
function(kvd_tool name)
  cmake_parse_arguments(TOOL "STATIC_MODULES;CLIENT" "" "SOURCES;LINKS" ${ARGN})
  if(BUILD_SHARED_LIBS AND NOT TOOL_STATIC_MODULES)
    kvd_resolve_links(modules objects external ${TOOL_LINKS})
    list(APPEND TOOL_SOURCES ${objects})
    if(TOOL_CLIENT)
      set(TOOL_LINKS kv-client ${external} ${CMAKE_DL_LIBS})
    else()
      set(TOOL_LINKS kv raft ${external})
    endif()
  endif()
  add_executable(${name} ${TOOL_SOURCES})
  target_link_libraries(${name} PRIVATE kvd_flags kvd_warnings ${TOOL_LINKS})
  kvd_compile(${name} ${TOOL_UNPARSED_ARGUMENTS})
endfunction()

# kvd_optimise(SANITIZER TARGET...): optimises targets in the build with this sanitizer (address, thread, or "" for both), where
# their tests would compute for minutes. Otherwise, these builds are not optimised, because compiling would take longer.
function(kvd_optimise sanitizer)
  if(KVD_SANITIZE AND KVD_SANITIZE MATCHES "${sanitizer}")
    foreach(target ${ARGN})
      target_compile_options(${target} PRIVATE -O1)
      set_target_properties(${target} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)  # these are not optimised
    endforeach()
  endif()
endfunction()

# kvd_use_mimalloc(TARGET): replaces the malloc of glibc in a program, with which a write takes a quarter more processor time, and a
# simulation as well. The sanitizers have their own malloc.
function(kvd_use_mimalloc target)
  if(NOT KVD_SANITIZE)
    find_package(mimalloc REQUIRED)
    target_link_options(${target} PRIVATE LINKER:--push-state,--no-as-needed $<TARGET_FILE:mimalloc> LINKER:--pop-state)
    target_link_libraries(${target} PRIVATE mimalloc)  # for its header
  endif()
endfunction()

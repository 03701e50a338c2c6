# The options of the build, and what libraft depends on. All of it applies to the including directory only, so that a project
# that contains this one keeps its own settings.

# Not in project(), which would also make it the version of a parent that has none.
set(PROJECT_VERSION_MAJOR 0)
set(PROJECT_VERSION_MINOR 8)
set(PROJECT_VERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR}.0)
set(KVD_SOVERSION ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})
get_filename_component(KVD_ROOT ${CMAKE_CURRENT_LIST_DIR}/../.. ABSOLUTE)

option(KVD_INSTALL "Install kvd's files with cmake --install" ${PROJECT_IS_TOP_LEVEL})
option(KVD_WERROR "Treat warnings as errors" OFF)
set(KVD_SANITIZE "" CACHE STRING "Sanitizers for the whole build: address,undefined or thread")

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
  message(FATAL_ERROR "kvd needs GCC 16, but ${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_VERSION}; name another compiler in CXX")
endif()
include(CheckSourceCompiles)
check_source_compiles(CXX "#include <version>\nint main() { return sizeof(char[_GLIBCXX_RELEASE >= 16 ? 1 : -1]); }" KVD_HAS_LIBSTDCXX)
if(NOT KVD_HAS_LIBSTDCXX)
  unset(KVD_HAS_LIBSTDCXX CACHE)
  message(FATAL_ERROR "kvd needs the libstdc++ of GCC 16, but ${CMAKE_CXX_COMPILER} uses another standard library; "
                      "for clang, add --gcc-install-dir=DIRECTORY to CMAKE_CXX_FLAGS")
endif()
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # there are none, and sources that are scanned cannot be compiled as one
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
set(CMAKE_VISIBILITY_INLINES_HIDDEN ON)
set(CMAKE_POSITION_INDEPENDENT_CODE OFF)  # kvd_flags has the same option for all targets
if(NOT DEFINED CMAKE_UNITY_BUILD)
  set(CMAKE_UNITY_BUILD ON)
  set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)
endif()

if(PROJECT_IS_TOP_LEVEL)
  if(NOT CMAKE_BUILD_TYPE AND NOT CMAKE_CONFIGURATION_TYPES)
    set(CMAKE_BUILD_TYPE Release CACHE STRING "Release, RelWithDebInfo, Debug or None" FORCE)
  endif()
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
  set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)
  set(CMAKE_LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/lib)
  set(CMAKE_BUILD_RPATH_USE_ORIGIN ON)  # the build tree can be moved
  # Builds with sanitizers are only used for tests, which link everything statically anyway.
  string(COMPARE EQUAL "${KVD_SANITIZE}" "" shared)
  option(BUILD_SHARED_LIBS "Link the programs to libraft.so and libkv.so; OFF: all code is part of each program" ${shared})
  # Not for builds that compile all sources of a target as one file: any change misses the cache, and looking it up takes a sixth
  # of the compile time.
  find_program(CCACHE ccache)
  if(CCACHE AND NOT CMAKE_UNITY_BUILD)
    set(CMAKE_CXX_COMPILER_LAUNCHER ${CCACHE})
  endif()
  # Install libraries where Debian has them, also with other prefixes than /usr.
  if(EXISTS /etc/debian_version AND CMAKE_LIBRARY_ARCHITECTURE)
    set(CMAKE_INSTALL_LIBDIR lib/${CMAKE_LIBRARY_ARCHITECTURE} CACHE PATH "Directory of the installed libraries")
  endif()
endif()
if(KVD_INSTALL)
  include(GNUInstallDirs)
  # Installed programs find the libraries below any prefix. The Debian packages remove the path again.
  file(RELATIVE_PATH to_libraries ${CMAKE_INSTALL_FULL_BINDIR} ${CMAKE_INSTALL_FULL_LIBDIR})
  set(KVD_PROGRAM_RPATH $ORIGIN/${to_libraries})
  if(CMAKE_BUILD_WITH_INSTALL_RPATH)
    list(APPEND KVD_PROGRAM_RPATH $ORIGIN/../lib)  # where the build tree has them
  endif()
  list(APPEND CMAKE_INSTALL_RPATH ${KVD_PROGRAM_RPATH})
  set(CMAKE_INSTALL_RPATH_USE_LINK_PATH ON)
endif()

find_package(Threads REQUIRED)
find_package(Boost 1.81 CONFIG REQUIRED)
find_package(OpenSSL 3 REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash)
if(NOT TARGET leveldb::leveldb)
  find_package(leveldb REQUIRED)
  # Debian's configuration of leveldb also names snappy, but the shared library already links to it, and libleveldb-dev does not
  # depend on libsnappy-dev.
  set_target_properties(leveldb::leveldb PROPERTIES INTERFACE_LINK_LIBRARIES Threads::Threads)
endif()

# The compiler options of all targets. Generated code uses only these, and not the warnings.
add_library(kvd_flags INTERFACE)
target_include_directories(kvd_flags INTERFACE ${KVD_ROOT})
target_link_libraries(kvd_flags INTERFACE Threads::Threads)
# std::format converts 16-bit floats with functions that Debian 12's libgcc_s lacks, so they come from the compiler's static library.
target_link_libraries(kvd_flags INTERFACE -lgcc)
# Libraries and programs are compiled with the same options, so that they can share precompiled headers.
target_compile_options(kvd_flags INTERFACE -fPIC "$<$<CONFIG:Release>:-fno-semantic-interposition;-fno-plt>")
# A libstdc++ that was built for an older glibc times the waits of condition variables by the system clock. If that were set
# back, heartbeats and timeouts would wait for it.
include(CheckCXXSymbolExists)
check_cxx_symbol_exists(pthread_cond_clockwait pthread.h KVD_HAS_CLOCKWAIT)
target_compile_definitions(kvd_flags INTERFACE $<$<BOOL:${KVD_HAS_CLOCKWAIT}>:_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT=1>)
# g++ spends about a tenth of its time on collecting garbage, unless it may use 2 GB.
cmake_host_system_information(RESULT machine QUERY TOTAL_PHYSICAL_MEMORY NUMBER_OF_LOGICAL_CORES)
list(JOIN machine " / " megabytes_per_core)
math(EXPR megabytes_per_core "${megabytes_per_core}")
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND megabytes_per_core GREATER 6000)
  target_compile_options(kvd_flags INTERFACE --param=ggc-min-heapsize=1000000)
endif()
# Each processor has its own protection of jumps and returns.
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  target_compile_options(kvd_flags INTERFACE $<$<CONFIG:Release>:-fcf-protection>)
elseif(CMAKE_SYSTEM_PROCESSOR STREQUAL "aarch64")
  target_compile_options(kvd_flags INTERFACE $<$<CONFIG:Release>:-mbranch-protection=standard> -Wno-psabi)
endif()
if(KVD_SANITIZE)
  target_compile_options(kvd_flags INTERFACE -fsanitize=${KVD_SANITIZE} -fno-omit-frame-pointer
                                             -fno-sanitize-recover=all)
  # Undefined behaviour stops the program with SIGILL. AddressSanitizer prints the line where it happened if ASAN_OPTIONS has
  # handle_sigill=1. With a message of its own for each check, compiling would take a quarter longer.
  if(KVD_SANITIZE MATCHES "undefined")
    target_compile_options(kvd_flags INTERFACE -fsanitize-trap=undefined)
  endif()
  target_link_options(kvd_flags INTERFACE -fsanitize=${KVD_SANITIZE})
  target_compile_definitions(kvd_flags INTERFACE KVD_SANITIZED)
endif()

add_library(kvd_warnings INTERFACE)
# Designated initialisers list only the values that differ from the defaults.
target_compile_options(kvd_warnings INTERFACE -Wall -Wextra -Wpedantic -Wshadow $<$<BOOL:${KVD_WERROR}>:-Werror>
                                             -Wno-missing-field-initializers)
# These are false positives of g++: it reports uninitialised members of empty optionals and variants, and impossible lengths of
# strings. It also suspects every reference or view that a function returns for a temporary argument.
target_compile_options(kvd_warnings INTERFACE
  $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized -Wno-stringop-overread -Wno-dangling-reference>)

# Let programs and libraries depend only on libraries that they really use.
add_link_options(-Wl,--as-needed -Wl,--hash-style=gnu -Wl,-O1)
add_link_options(-Wl,--build-id)  # the packages of debug symbols need it, and not every compiler adds it

include(${KVD_ROOT}/libraft/cmake/targets.cmake)
include(${KVD_ROOT}/libraft/install/library.cmake)

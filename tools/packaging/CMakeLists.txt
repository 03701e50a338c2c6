# What `cmake --install` installs, and the Debian packages, one for each COMPONENT. The components of the libraries are defined
# in libraft/ and libkv/ (kvd_library).
install(TARGETS kvd COMPONENT kvd)
install(TARGETS kvctl COMPONENT kvctl)
if(BUILD_SHARED_LIBS)
  install(TARGETS kvctl-commands LIBRARY COMPONENT kvctl NAMELINK_SKIP)
endif()
install(TARGETS kvsnap kvwal COMPONENT kv-tools)
install(FILES ${PROJECT_SOURCE_DIR}/man/kvd.8 DESTINATION ${CMAKE_INSTALL_MANDIR}/man8 COMPONENT kvd)
install(FILES ${PROJECT_SOURCE_DIR}/man/kvd-recovery.7 DESTINATION ${CMAKE_INSTALL_MANDIR}/man7 COMPONENT kvd)
install(FILES ${PROJECT_SOURCE_DIR}/man/kvd-wal.5 ${PROJECT_SOURCE_DIR}/man/kvd-snapshot.5
  DESTINATION ${CMAKE_INSTALL_MANDIR}/man5 COMPONENT kvd)
install(FILES ${PROJECT_SOURCE_DIR}/man/kvctl.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT kvctl)
install(FILES ${PROJECT_SOURCE_DIR}/man/kvsnap.1 ${PROJECT_SOURCE_DIR}/man/kvwal.1
  DESTINATION ${CMAKE_INSTALL_MANDIR}/man1 COMPONENT kv-tools)
install(FILES alerts.yaml DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/doc/kvd COMPONENT kvd)
install(FILES kvd.conf DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/kvd COMPONENT kvd)
install(FILES backup.default DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/kvd RENAME kvd-backup COMPONENT kv-tools)
install(FILES sysusers.conf DESTINATION lib/sysusers.d RENAME kvd.conf COMPONENT kvd)
install(FILES tmpfiles.conf DESTINATION lib/tmpfiles.d RENAME kvd.conf COMPONENT kvd)

# The prefix is not known before the installation, so these files are installed by scripts.
install(CODE "set(SOURCE \"${PROJECT_SOURCE_DIR}\")
  set(BINARY \"${CMAKE_CURRENT_BINARY_DIR}\")
  set(EMULATOR \"${CMAKE_CROSSCOMPILING_EMULATOR}\")
  set(DATAROOTDIR \"${CMAKE_INSTALL_DATAROOTDIR}\")
  set(BINDIR \"${CMAKE_INSTALL_BINDIR}\")" ALL_COMPONENTS)
install(SCRIPT install_units.cmake COMPONENT kvd)
install(SCRIPT install_guides.cmake COMPONENT kvd)
install(SCRIPT install_backup.cmake COMPONENT kv-tools)
foreach(program_and_component kvd:kvd kvctl:kvctl kvsnap:kv-tools kvwal:kv-tools)
  string(REGEX MATCH "(.*):(.*)" _ ${program_and_component})
  set(program ${CMAKE_MATCH_1})
  install(CODE "set(PROGRAM \"$<TARGET_FILE:${program}>\")" COMPONENT ${CMAKE_MATCH_2})
  if(CMAKE_CROSSCOMPILING_EMULATOR OR NOT CMAKE_CROSSCOMPILING)
    install(SCRIPT install_completion.cmake COMPONENT ${CMAKE_MATCH_2})
  endif()
endforeach()
if(NOT PROJECT_IS_TOP_LEVEL)
  return()
endif()

# kvd_package(COMPONENT NAME SECTION SUMMARY TEXT): sets the name and the description of the Debian package for a component.
set(CPACK_COMPONENTS_ALL "")
function(kvd_package component name section summary text)
  string(TOUPPER ${component} upper)
  set(CPACK_DEBIAN_${upper}_PACKAGE_NAME ${name} PARENT_SCOPE)
  set(CPACK_DEBIAN_${upper}_PACKAGE_SECTION ${section} PARENT_SCOPE)
  set(CPACK_DEBIAN_${upper}_DESCRIPTION "${summary}\n${text}

kvd is a key-value store for configuration and coordination. It replicates
every write with Raft, so it survives the failure of machines, and it speaks
the etcd v3 API, so clients of etcd work with it." PARENT_SCOPE)
  set(CPACK_COMPONENTS_ALL ${CPACK_COMPONENTS_ALL} ${component} PARENT_SCOPE)
endfunction()
kvd_package(kvd kvd database "fault-tolerant key-value store with the etcd API"
  "This package contains the server and its systemd units.")
kvd_package(kvctl kvctl database "command line client of kvd and etcd"
  "kvctl reads, writes and watches keys, takes locks and leases, and\nadministers clusters.")
kvd_package(kv-tools kv-tools database "offline tools for the snapshots and logs of kvd"
  "kvsnap reads backups and restores clusters from them. kvwal reads and\narchives the log of a server. A service for continuous backups is included.")
# Debian already has a package for another libraft. The names end with the version in the SONAME.
if(BUILD_SHARED_LIBS)
  set(version ${PROJECT_VERSION_MAJOR}.${PROJECT_VERSION_MINOR})
  kvd_package(libraft libkvd-raft${version} libs "Raft consensus library of kvd"
    "libraft replicates a log between machines: it elects leaders, changes members\nand transfers snapshots.")
  kvd_package(libraft-dev libkvd-raft-dev libdevel "Raft consensus library of kvd (development files)"
    "This package contains the headers of libraft.")
  kvd_package(libkv libkvd-kv${version} libs "key-value store library of kvd"
    "libkv is the replicated key-value store with its API.")
  kvd_package(libkv-dev libkvd-kv-dev libdevel "key-value store library of kvd (development files)"
    "This package contains the headers of libkv.")
  set(CPACK_DEBIAN_ENABLE_COMPONENT_DEPENDS ON)
  set(CPACK_COMPONENT_LIBRAFT-DEV_DEPENDS libraft)
  set(CPACK_COMPONENT_LIBKV-DEV_DEPENDS libkv libraft-dev)
  set(CPACK_DEBIAN_LIBRAFT-DEV_PACKAGE_DEPENDS libleveldb-dev)
  set(CPACK_DEBIAN_LIBKV-DEV_PACKAGE_DEPENDS libprotobuf-dev)
  set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
  set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS_POLICY ">=")
  set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS ${CMAKE_LIBRARY_OUTPUT_DIRECTORY})
endif()

set(CPACK_DEBIAN_KVD_PACKAGE_DEPENDS "systemd | systemd-standalone-sysusers | systemd-sysusers")
set(CPACK_DEBIAN_KVD_PACKAGE_RECOMMENDS "kvctl")
set(CPACK_DEBIAN_KVD_PACKAGE_SUGGESTS "kv-tools")
set(CPACK_DEBIAN_KV-TOOLS_PACKAGE_SUGGESTS "age, rclone (>= 1.60)")
set(debian ${CMAKE_CURRENT_SOURCE_DIR}/debian)
file(READ restart_members.sh restarts)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS restart_members.sh debian/postinst)
file(READ ${debian}/postinst text)
string(REPLACE ". ./restart_members.sh\n" "${restarts}" text "${text}")
file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/postinst "${text}")
set(CPACK_DEBIAN_KVD_PACKAGE_CONTROL_EXTRA
  ${debian}/preinst ${CMAKE_CURRENT_BINARY_DIR}/postinst ${debian}/prerm ${debian}/postrm)
set(CPACK_DEBIAN_KV-TOOLS_PACKAGE_CONTROL_EXTRA
  ${debian}/kv_tools/preinst ${debian}/kv_tools/postinst ${debian}/kv_tools/prerm ${debian}/kv_tools/postrm)

# A compiler that is not the system's has a newer libstdc++ than the machines on which the packages are installed. So the packages
# and the archive bring it along, and the libraries of the system use it too.
separate_arguments(compiler_options UNIX_COMMAND "${CMAKE_CXX_COMPILER_ARG1} ${CMAKE_CXX_FLAGS}")  # they may select the libstdc++ of clang
execute_process(COMMAND ${CMAKE_CXX_COMPILER} ${compiler_options} -print-file-name=libstdc++.so
  OUTPUT_VARIABLE runtime OUTPUT_STRIP_TRAILING_WHITESPACE)
get_filename_component(runtime "${runtime}" REALPATH)
if(NOT runtime MATCHES "^(/usr)?/lib")
  execute_process(COMMAND ${CMAKE_CXX_COMPILER} ${compiler_options} -print-libgcc-file-name OUTPUT_VARIABLE libgcc)
  string(REGEX REPLACE ".*/([0-9.]+)/libgcc.a\n" "\\1" CPACK_KVD_RUNTIME_VERSION "${libgcc}")  # of GCC, also if clang compiles
  set(CPACK_KVD_RUNTIME ${runtime})
  set(CPACK_KVD_STRIP ${CMAKE_STRIP})
  set(CPACK_KVD_RUNTIME_DIRECTORY /usr/${CMAKE_INSTALL_LIBDIR}/kvd/${KVD_SOVERSION})
endif()

set(CPACK_GENERATOR DEB)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_COMPONENTS_GROUPING IGNORE)
set(CPACK_PACKAGE_VERSION ${PROJECT_VERSION})
set(CPACK_PACKAGE_CONTACT "kvd maintainers <maintainers@kvd.example>")
set(CPACK_DEBIAN_PACKAGE_SOURCE kvd)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_DEBUGINFO_PACKAGE ON)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_COMPRESSION_TYPE xz)
set(CPACK_THREADS 0)
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS
  OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
set(CPACK_PRE_BUILD_SCRIPTS ${CMAKE_CURRENT_SOURCE_DIR}/debian_files.cmake)
set(CPACK_PACKAGE_DIRECTORY ${PROJECT_BINARY_DIR})
set(CPACK_OUTPUT_FILE_PREFIX ${PROJECT_SOURCE_DIR}/build/packages)
set(CPACK_VERBATIM_VARIABLES ON)
include(CPack)

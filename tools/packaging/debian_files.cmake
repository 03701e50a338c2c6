# CPack runs this script before it builds the packages. It adds files that only Debian packages have, and compresses
# documentation as Debian requires.

# Information for dpkg-shlibdeps about the libraries of kvd, which are not installed yet.
set(shlibs "")
foreach(library raft raft-base kv kv-client)
  string(REGEX MATCH "^[a-z]+" component lib${library})
  string(TOUPPER CPACK_DEBIAN_${component}_PACKAGE_NAME name)
  if(${name} MATCHES "([0-9.]+)$")
    string(APPEND shlibs "lib${library} ${CMAKE_MATCH_1} ${${name}} (>= ${CPACK_PACKAGE_VERSION})\n")
  endif()
endforeach()
# The package of libraft, on which all others depend, has the compiler's libstdc++ in a directory of its own.
set(search_path --remove-rpath)
if(CPACK_KVD_RUNTIME)
  if(NOT shlibs)
    message(FATAL_ERROR "the packages need BUILD_SHARED_LIBS, because the system lacks ${CPACK_KVD_RUNTIME}")
  endif()
  set(runtime ${CPACK_TEMPORARY_DIRECTORY}/libraft${CPACK_KVD_RUNTIME_DIRECTORY}/libstdc++.so.6)
  configure_file(${CPACK_KVD_RUNTIME} ${runtime} COPYONLY NO_SOURCE_PERMISSIONS)
  execute_process(COMMAND ${CPACK_KVD_STRIP} --strip-unneeded --remove-section=.comment ${runtime} COMMAND_ERROR_IS_FATAL ANY)
  execute_process(COMMAND patchelf --remove-rpath ${runtime} COMMAND_ERROR_IS_FATAL ANY)
  string(APPEND shlibs "libstdc++ 6 ${CPACK_DEBIAN_LIBRAFT_PACKAGE_NAME} (>= ${CPACK_PACKAGE_VERSION})\n")
  set(search_path --set-rpath ${CPACK_KVD_RUNTIME_DIRECTORY})
endif()

foreach(component ${CPACK_COMPONENTS_ALL})
  string(TOUPPER ${component} upper)
  set(name ${CPACK_DEBIAN_${upper}_PACKAGE_NAME})
  set(root ${CPACK_TEMPORARY_DIRECTORY}/${component}/usr/share)
  file(COPY ${CMAKE_CURRENT_LIST_DIR}/debian/copyright ${CMAKE_CURRENT_LIST_DIR}/debian/changelog
    DESTINATION ${root}/doc/${name})
  if(NOT component MATCHES "-dev$")
    # A package does not depend on itself. CPack deletes this file again.
    string(REPLACE " ${name} (>= ${CPACK_PACKAGE_VERSION})" "" others "${shlibs}")
    file(WRITE ${CPACK_TEMPORARY_DIRECTORY}/${component}/debian/shlibs.local "${others}")
  endif()
  if(component MATCHES "^lib[a-z]+$")
    configure_file(${CMAKE_CURRENT_LIST_DIR}/debian/library.lintian-overrides ${root}/lintian/overrides/${name} COPYONLY)
  elseif(component STREQUAL "kvctl" AND shlibs)
    configure_file(${CMAKE_CURRENT_LIST_DIR}/debian/kvctl.lintian-overrides ${root}/lintian/overrides/${name} COPYONLY)
  endif()
  # The other libraries are in a standard directory.
  file(GLOB binaries ${root}/../bin/* ${root}/../lib/*/*.so.${CPACK_PACKAGE_VERSION})
  foreach(binary ${binaries})
    execute_process(COMMAND patchelf ${search_path} ${binary} COMMAND_ERROR_IS_FATAL ANY)
  endforeach()
  # postinst copies the settings from /usr/share/kvd. If they were conffiles, dpkg would stop an upgrade with a question whenever
  # both the administrator and the package have changed one.
  file(REMOVE ${root}/../../etc/kvd/kvd.conf ${root}/../../etc/default/kvd-backup)
  file(GLOB_RECURSE files ${root}/man/*.[1-8] ${root}/doc/${name}/changelog)
  execute_process(COMMAND gzip -9n ${files} COMMAND_ERROR_IS_FATAL ANY)
  # Copied files and new directories depend on the umask with which the sources were unpacked and built.
  execute_process(COMMAND chmod -R u=rwX,go=rX ${CPACK_TEMPORARY_DIRECTORY}/${component} COMMAND_ERROR_IS_FATAL ANY)
endforeach()

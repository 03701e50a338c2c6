# The installation part of kvd_library(NAME [ON LIBRARY] DESCRIPTION ... HEADERS ... [PKGCONFIG ...] [PACKAGES ...]). It creates
# two components:
#   lib${NAME}      the library lib/lib${NAME}.so.MAJOR.MINOR, and its client part
#   lib${NAME}-dev  HEADERS and the headers that they include, in include/kvd; the linker script lib/kvd/lib${NAME}.so;
#                   kvd-${NAME}.pc for pkg-config; and for find_package kvd-${NAME}, with the target kvd::${NAME};
#                   its README and examples, in share/doc/kvd/lib${NAME}
# Everything except the library itself has kvd in its path, because other packages also contain a libraft.so and a raft.h.
# PKGCONFIG and PACKAGES name the dependencies of HEADERS for pkg-config and for find_package.
include(CMakePackageConfigHelpers)

function(kvd_install_library)
  set(package kvd-${name})
  set(dev COMPONENT lib${name}-dev)
  set(kept "")
  set(here ${KVD_ROOT}/libraft/install)
  if(LIBRARY_ON)
    list(PREPEND LIBRARY_PACKAGES kvd-${LIBRARY_ON})
    list(PREPEND LIBRARY_PKGCONFIG "kvd-${LIBRARY_ON} = ${PROJECT_VERSION}")
    # As in kvd_shared_library().
    set(kept " -Wl,--push-state,--no-as-needed,\${libdir}/lib${LIBRARY_ON}.so.${KVD_SOVERSION},--pop-state")
    get_target_property(without ${LIBRARY_ON} KVD_HEADERS)
  endif()

  target_include_directories(${name} INTERFACE $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}/kvd>)
  install(TARGETS ${name} ${part} EXPORT ${package}
    LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT lib${name} NAMELINK_SKIP)

  set_target_properties(${name} PROPERTIES KVD_HEADERS "${LIBRARY_HEADERS}")
  install(CODE "
    set(SOURCE \"${KVD_ROOT}\")
    set(GENERATED \"${PROJECT_BINARY_DIR}/proto\")
    set(HEADERS \"${LIBRARY_HEADERS}\")
    set(WITHOUT \"${without}\")
    set(DESTINATION \"${CMAKE_INSTALL_INCLUDEDIR}/kvd\")
    include(\"${here}/headers.cmake\")" ${dev})

  # Links to other files of the sources become text.
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS README.md)
  file(READ README.md readme)
  string(REGEX REPLACE "\\[([^]]*)\\]\\([A-Za-z0-9_-]*[./][A-Za-z0-9_./-]*(#[^)]*)?\\)" "\\1" readme "${readme}")
  file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/README.md "${readme}")
  set(documents ${CMAKE_INSTALL_DATAROOTDIR}/doc/kvd/lib${name})
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/README.md DESTINATION ${documents} ${dev})
  install(DIRECTORY example DESTINATION ${documents} ${dev})

  # With this script, -l${name} stands for both files.
  file(CONFIGURE OUTPUT lib${name}.ld CONTENT "INPUT(../lib${name}.so.${KVD_SOVERSION} ../lib${part}.so.${KVD_SOVERSION})\n")
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/lib${name}.ld RENAME lib${name}.so DESTINATION ${CMAKE_INSTALL_LIBDIR}/kvd ${dev})

  file(RELATIVE_PATH to_include /${CMAKE_INSTALL_LIBDIR} /${CMAKE_INSTALL_INCLUDEDIR})
  list(JOIN LIBRARY_PKGCONFIG ", " requires)
  configure_file(${here}/library.pc.in ${package}.pc @ONLY)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${package}.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig ${dev})

  set(cmake_folder ${CMAKE_INSTALL_LIBDIR}/cmake/${package})
  list(TRANSFORM LIBRARY_PACKAGES REPLACE "(.+)" "find_dependency(\\1)\n" OUTPUT_VARIABLE dependencies)
  list(JOIN dependencies "" dependencies)
  file(CONFIGURE OUTPUT ${package}-config.cmake @ONLY CONTENT [[
include(CMakeFindDependencyMacro)
@dependencies@include(${CMAKE_CURRENT_LIST_DIR}/@package@-targets.cmake)
]])
  # Sources that use the documented headers still compile, also if the SONAME has changed.
  write_basic_package_version_file(${package}-config-version.cmake COMPATIBILITY AnyNewerVersion)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${package}-config.cmake
                ${CMAKE_CURRENT_BINARY_DIR}/${package}-config-version.cmake
    DESTINATION ${cmake_folder} ${dev})
  install(EXPORT ${package} NAMESPACE kvd:: FILE ${package}-targets.cmake DESTINATION ${cmake_folder} ${dev})
endfunction()

# Installs the systemd units and the configuration file. kvd@.service is kvd.service with a separate configuration file and data
# directory for each instance.
file(LOCK ${BINARY} DIRECTORY)  # other installations write the same files there
include(${CMAKE_CURRENT_LIST_DIR}/unit_paths.cmake)

# replace(FROM TO): replaces FROM in `unit`. Fails if it does not occur.
function(replace from to)
  string(FIND "${unit}" "${from}" at)
  if(at EQUAL -1)
    message(FATAL_ERROR "tools/systemd/kvd.service has no ${from}; see tools/packaging/install_units.cmake")
  endif()
  string(REPLACE "${from}" "${to}" unit "${unit}")
  set(unit "${unit}" PARENT_SCOPE)
endfunction()

file(READ ${SOURCE}/tools/systemd/kvd.service unit)
replace(/usr/bin/kvd ${CMAKE_INSTALL_PREFIX}/${BINDIR}/kvd)
replace(/etc/kvd/ ${etc}/kvd/)
file(WRITE ${BINARY}/kvd.service "${unit}")
replace("Description=kvd key-value store" "Description=kvd key-value store, instance %i")
replace("kvd/kvd.conf" "kvd/%i.conf")
replace("StateDirectory=kvd" "StateDirectory=kvd-%i")
# For settings that contain the path of the data directory.
string(REPLACE "/var/lib/kvd" "/var/lib/kvd-%i" unit "${unit}")
replace("/etc/default/kvd" "/etc/default/kvd-%i")
file(WRITE ${BINARY}/kvd@.service "${unit}")
file(INSTALL ${BINARY}/kvd.service ${BINARY}/kvd@.service DESTINATION ${CMAKE_INSTALL_PREFIX}/lib/systemd/system)

# An existing file belongs to the administrator.
if(NOT EXISTS $ENV{DESTDIR}${etc}/kvd/kvd.conf)
  file(INSTALL ${SOURCE}/tools/packaging/kvd.conf DESTINATION ${etc}/kvd)
endif()
file(LOCK ${BINARY} DIRECTORY RELEASE)

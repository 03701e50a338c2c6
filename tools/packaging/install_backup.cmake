# Installs the services for backups, which are disabled until the administrator enables them, and their settings.
file(LOCK ${BINARY} DIRECTORY)  # other installations write the same files there
include(${CMAKE_CURRENT_LIST_DIR}/unit_paths.cmake)
foreach(unit kvd-archive.service kvd-backup.service kvd-backup.timer kvd-backup-test.service kvd-backup-test.timer)
  file(READ ${SOURCE}/tools/systemd/${unit} text)
  string(REPLACE /usr/bin/ ${CMAKE_INSTALL_PREFIX}/${BINDIR}/ text "${text}")
  string(REPLACE /etc/default/ ${etc}/default/ text "${text}")
  string(REPLACE =/etc/kvd/ =${etc}/kvd/ text "${text}")
  file(WRITE ${BINARY}/${unit} "${text}")
  file(INSTALL ${BINARY}/${unit} DESTINATION ${CMAKE_INSTALL_PREFIX}/lib/systemd/system)
endforeach()
# An existing file belongs to the administrator.
if(NOT EXISTS $ENV{DESTDIR}${etc}/default/kvd-backup)
  file(INSTALL ${SOURCE}/tools/packaging/backup.default DESTINATION ${etc}/default RENAME kvd-backup)
endif()
file(LOCK ${BINARY} DIRECTORY RELEASE)

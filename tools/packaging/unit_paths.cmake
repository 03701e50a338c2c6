# For the scripts that install systemd units. Sets `etc` to the directory of the settings.
if(CMAKE_INSTALL_PREFIX STREQUAL "/usr")
  set(etc /etc)
else()
  set(etc ${CMAKE_INSTALL_PREFIX}/etc)
endif()
if(CMAKE_INSTALL_PREFIX MATCHES "[ \t%'\"]")
  message(WARNING "The systemd units will not start: they need a prefix without spaces, quotes or %. The programs themselves work.")
endif()

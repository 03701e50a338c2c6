# Installs the completion scripts that PROGRAM prints for each shell.
file(LOCK ${BINARY} DIRECTORY)  # other installations write the same files there
cmake_path(GET PROGRAM FILENAME name)
# Debian packages use their own directory.
if(CMAKE_INSTALL_PREFIX STREQUAL "/usr")
  set(zsh vendor-completions)
else()
  set(zsh site-functions)
endif()
foreach(shell_and_file
    bash:bash-completion/completions/${name} zsh:zsh/${zsh}/_${name} fish:fish/vendor_completions.d/${name}.fish)
  string(REGEX MATCH "([a-z]+):(.*)/(.*)" _ ${shell_and_file})
  set(script ${BINARY}/${CMAKE_MATCH_1}/${CMAKE_MATCH_3})
  file(MAKE_DIRECTORY ${BINARY}/${CMAKE_MATCH_1})
  execute_process(COMMAND ${EMULATOR} ${PROGRAM} completion ${CMAKE_MATCH_1} OUTPUT_FILE ${script} COMMAND_ERROR_IS_FATAL ANY)
  file(INSTALL ${script} DESTINATION ${CMAKE_INSTALL_PREFIX}/share/${CMAKE_MATCH_2})
endforeach()
file(LOCK ${BINARY} DIRECTORY RELEASE)

# Writes OUTPUT, the source with VERSION and the commit of the sources in ROOT. Leaves it alone if it would not change.
cmake_policy(VERSION 3.25)

# Without --git-dir, git would find the repository of a project that contains these sources.
execute_process(COMMAND git --git-dir ${ROOT}/.git rev-parse HEAD OUTPUT_VARIABLE found ERROR_QUIET)
string(APPEND found "$Format:%H$")  # git archive puts the commit here (.gitattributes)
set(COMMIT unknown)
if(found MATCHES "^[0-9a-f]+")
  string(SUBSTRING ${found} 0 7 COMMIT)
endif()
configure_file(${CMAKE_CURRENT_LIST_DIR}/version.cc.in ${OUTPUT} @ONLY)

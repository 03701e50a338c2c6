kvd_python_test(man_pages SCRIPT man_test.py LABELS documents)
kvd_python_test(document_runbooks SCRIPT runbooks_test.py LABELS documents quick)
kvd_python_test(document_program SCRIPT program_test.py LABELS documents quick)
kvd_python_test(document_recovery_page SCRIPT recovery_page_test.py LABELS documents)

# The documents describe the release build.
if(CMAKE_BINARY_DIR STREQUAL "${CMAKE_SOURCE_DIR}/build/release")
  set(DEBIAN ${CMAKE_CURRENT_SOURCE_DIR}/debian.sh)
  # The machines see the source tree, in which the packages must be built first (tests/packages).
  # The first run installs the clean Debian. This is a test of its own, so that the tests that wait for it do not keep others
  # from running.
  kvd_command_test(document_debian NEEDS machines COMMAND ${DEBIAN})
  set_tests_properties(document_debian PROPERTIES LABELS documents FIXTURES_SETUP debian COST 1000)
  foreach(document README.md man/kvd.8 man/kvctl.1 man/kvsnap.1 man/kvwal.1 man/kvd-wal.5 man/kvd-snapshot.5)
    get_filename_component(name ${document} NAME)
    kvd_command_test(document_${name} NEEDS machines
      COMMAND ${DEBIAN} ${KVD_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/document_test.py ${document})
    set_tests_properties(document_${name} PROPERTIES LABELS documents FIXTURES_REQUIRED "debian;packages")
  endforeach()
  kvd_command_test(service NEEDS machines COMMAND ${DEBIAN} ${KVD_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/service_test.py)
  kvd_command_test(disasters NEEDS machines COMMAND ${DEBIAN} ${KVD_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/disasters_test.py)
  set_tests_properties(service disasters PROPERTIES LABELS documents FIXTURES_REQUIRED "debian;packages")
  set_tests_properties(disasters PROPERTIES COST 1000)
endif()

set_property(TEST man_pages document_recovery_page APPEND PROPERTY LABELS sample)

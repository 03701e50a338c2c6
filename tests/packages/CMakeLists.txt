# The packages are those of the release build. rollout_test.py runs on demand (tests/README.md).
if(CMAKE_BINARY_DIR STREQUAL "${CMAKE_SOURCE_DIR}/build/release")
  # Compressed with the fastest method, in another directory than that of `tools/dev package`. The umask must not
  # affect the modes of the files, which lintian checks.
  set(DIRECTORY ${CMAKE_BINARY_DIR}/packages)
  kvd_command_test(packages_made NEEDS dpkg COMMAND sh -c "umask 002 && rm -rf ${DIRECTORY} &&
    ${CMAKE_CPACK_COMMAND} --config ${CMAKE_BINARY_DIR}/CPackConfig.cmake -D CPACK_OUTPUT_FILE_PREFIX=${DIRECTORY} \
    -D CPACK_DEBIAN_COMPRESSION_TYPE=gzip -D CPACK_DEBIAN_DEBUGINFO_PACKAGE=OFF -D CPACK_STRIP_FILES=ON &&
    ${CMAKE_SOURCE_DIR}/tools/devkit/archive.sh ${CMAKE_BINARY_DIR} ${DIRECTORY} &&
    ${CMAKE_SOURCE_DIR}/tools/devkit/rpm.sh ${DIRECTORY}/*.tar.gz ${DIRECTORY}")
  set_tests_properties(packages_made PROPERTIES LABELS packages FIXTURES_SETUP packages COST 1000)
  kvd_command_test(packages_lintian NEEDS dpkg COMMAND sh -c "lintian --allow-root --fail-on error,warning ${DIRECTORY}/*.deb")
  set_tests_properties(packages_lintian PROPERTIES LABELS packages FIXTURES_REQUIRED packages)
  kvd_python_test(released_examples SCRIPT examples_test.py NEEDS dpkg LABELS packages ARGUMENTS ${DIRECTORY})
  set_tests_properties(released_examples PROPERTIES FIXTURES_REQUIRED packages)

  set(DEBIAN ${CMAKE_SOURCE_DIR}/tests/documents/debian.sh --bare)
  kvd_command_test(packages_debian NEEDS machines COMMAND ${DEBIAN})
  set_tests_properties(packages_debian PROPERTIES LABELS packages FIXTURES_SETUP bare_debian)
  kvd_command_test(packages NEEDS machines COMMAND ${DEBIAN} ${KVD_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/packages_test.py ${DIRECTORY})
  kvd_command_test(archive_and_rpm NEEDS machines
    COMMAND ${DEBIAN} ${KVD_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/portable_test.py ${DIRECTORY})
  set(OLD ${CMAKE_CURRENT_BINARY_DIR}/sources-of-last-release)
  kvd_command_test(backup_units NEEDS machines COMMAND sh -c "
    ${CMAKE_SOURCE_DIR}/tests/support/sources_of.sh ${KVD_LAST_RELEASE} ${OLD} && exec \"$@\"" sh
    ${DEBIAN} ${KVD_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/backup_units_test.py ${DIRECTORY} ${OLD})
  # A sample. Beside other tests, the time until an alarm says nothing; `tools/dev accidents` checks it.
  kvd_command_test(backup_accidents NEEDS machines COMMAND ${KVD_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/accidents_test.py
    --packages ${DIRECTORY} --slack 240 --accidents 3 --only disk-unmounted key-commented-out steps-as-root)
  set_tests_properties(backup_units backup_accidents PROPERTIES COST 500)  # they mostly wait, so they start early
  set_tests_properties(packages archive_and_rpm backup_units backup_accidents
    PROPERTIES LABELS packages FIXTURES_REQUIRED "packages;bare_debian")

  kvd_command_test(image_made NEEDS dpkg COMMAND ${CMAKE_SOURCE_DIR}/tools/devkit/image.sh ${DIRECTORY} ${CMAKE_BINARY_DIR}/image)
  set_tests_properties(image_made PROPERTIES LABELS packages FIXTURES_REQUIRED packages FIXTURES_SETUP image)
  kvd_command_test(image NEEDS machines COMMAND unshare --mount --net
    ${KVD_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/image_test.py ${CMAKE_BINARY_DIR}/image/kvd)
  set_tests_properties(image PROPERTIES LABELS packages FIXTURES_REQUIRED image)
endif()

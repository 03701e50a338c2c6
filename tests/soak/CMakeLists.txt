# Nothing here measures time, so other tests may run beside these. Only seed 29 has old copies and clones.
kvd_python_test(soak SCRIPT soak.py NEEDS root LABELS soak ARGUMENTS --seed 9 18 29 43 --seconds 30 --without no-descriptors)
set_tests_properties(soak PROPERTIES TIMEOUT 1800 COST 900)

# An upgrade with rollback, without the operations that provoke faults of the release itself.
string(SUBSTRING ${KVD_BASELINE_RELEASE} 0 7 release)
set(baseline ${CMAKE_SOURCE_DIR}/build/baseline-${release})
kvd_command_test(soak_upgrade COMMAND ${KVD_ROOT}/tests/chaos/baseline.sh ${KVD_BASELINE_RELEASE} ${baseline}
  ${KVD_TEST_PYTHON} -B ${CMAKE_CURRENT_SOURCE_DIR}/soak.py --from ${baseline} --seed 19 --seconds 20 --require upgrade=1
  --only upgrade kill pause cut-link compact hashes change-user local-backup)
set_tests_properties(soak_upgrade PROPERTIES TIMEOUT 3000 LABELS soak FIXTURES_REQUIRED baseline_${release}
  ENVIRONMENT "KVD_BIN_DIR=${CMAKE_RUNTIME_OUTPUT_DIRECTORY};KVD_TIME_SCALE=${KVD_TIME_SCALE}")

# Small enough for ThreadSanitizer.
kvd_python_test(soak_users SCRIPT soak.py LABELS chaos ARGUMENTS --seed 19 --seconds 15 --only change-user kill
  --without writer bulk-writer watcher lease-holder locker stranger application
  --require change-user=20 leader-crash=4 served=1 denied=1 login-again=1)

kvd_python_test(soak_tls SCRIPT soak.py LABELS soak ARGUMENTS --peer-tls --seed 19 --seconds 10 --only change-scheme rotate-ca kill
  --require change-scheme=1 rotate-ca=1)

kvd_python_test(soak_checkers SCRIPT checkers_test.py LABELS soak)
kvd_python_test(soak_schedule SCRIPT schedule_test.py LABELS soak)

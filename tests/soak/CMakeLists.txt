# Nothing here measures time, so other tests may run beside these. Only seed 29 has old copies and clones.
kvd_python_test(soak SCRIPT soak.py NEEDS root LABELS soak ARGUMENTS --seed 9 18 29 43 --seconds 30
  --without no-descriptors broken-link drop-large-packets hung-disk slow-disk fall-behind)
set_tests_properties(soak PROPERTIES TIMEOUT 1800 COST 900)

# These faults would leave the short runs above too few writes.
kvd_python_test(soak_faulty_member SCRIPT soak.py NEEDS root LABELS soak ARGUMENTS --seed 19 --seconds 15
  --only cut-link broken-link drop-large-packets hung-disk fall-behind --require sent-elsewhere=5)

kvd_python_test(soak_slow_disk SCRIPT soak.py NEEDS root LABELS soak ARGUMENTS --seed 19 --seconds 12
  --only slow-disk compact defrag hashes local-backup)

# An upgrade and a rollback, while members fail, are replaced and are backed up.
kvd_release_test(soak_upgrade ${KVD_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/soak.py --from ${KVD_RELEASE_DIR} --seed 19
  --seconds 20 --require upgrade=1 --only upgrade kill pause cut-link compact hashes change-user local-backup
  restart move-leader replace-member lose-disk defrag backup archive restore-archive)

# Small enough for ThreadSanitizer.
kvd_python_test(soak_users SCRIPT soak.py LABELS chaos ARGUMENTS --seed 19 --seconds 15 --only change-user kill
  --without writer bulk-writer watcher lease-holder locker stranger application retrying-locker retrying-watcher
  --require change-user=20 leader-crash=4 served=1 denied=1 login-again=1)

kvd_python_test(soak_tls SCRIPT soak.py LABELS soak ARGUMENTS --peer-tls --seed 19 --seconds 10 --only change-scheme rotate-ca kill
  --require change-scheme=1 rotate-ca=1)

kvd_python_test(soak_overload SCRIPT soak.py LABELS soak ARGUMENTS --seed 19 --seconds 5 --only overload compact --require overload=1)

# tests/chaos relies on these checkers too.
kvd_python_test(soak_checkers SCRIPT checkers_test.py LABELS soak chaos)
kvd_python_test(soak_watch_checks SCRIPT watch_checks_test.py LABELS soak chaos)
kvd_python_test(soak_schedule SCRIPT schedule_test.py LABELS soak)

set_property(TEST soak_tls soak_checkers soak_watch_checks soak_schedule APPEND PROPERTY LABELS sample)

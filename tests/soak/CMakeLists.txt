# Nothing here measures time, so other tests may run beside these.
kvd_python_test(soak SCRIPT soak.py NEEDS root LABELS soak ARGUMENTS --seed 2 10 11 --seconds 30)
set_tests_properties(soak PROPERTIES TIMEOUT 1800 COST 900)

kvd_python_test(soak_checkers SCRIPT checkers_test.py LABELS soak)
kvd_python_test(soak_schedule SCRIPT schedule_test.py LABELS soak)

# The sample mostly waits and measures no time, so other tests may run beside it.
kvd_python_test(twin SCRIPT twin.py NEEDS twin LABELS twin ARGUMENTS --seeds 60)
set_tests_properties(twin PROPERTIES TIMEOUT 1800 COST 200)

kvd_python_test(twin_judge SCRIPT judge_test.py LABELS twin)
kvd_python_test(twin_scenarios SCRIPT scenarios_test.py LABELS twin)

# `tools/dev test` runs the tests with the label `release`, and `tools/dev test kubernetes` those with the label `kubernetes`.
kvd_python_test(kubernetes_short SCRIPT control_plane_test.py ARGUMENTS Short NEEDS kubernetes LABELS release)
set_tests_properties(kubernetes_short PROPERTIES COST 1000)

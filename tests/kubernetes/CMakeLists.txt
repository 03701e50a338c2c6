# `tools/dev test full` runs the tests with the label `release`, and `tools/dev test kubernetes` those with the label `kubernetes`.
kvd_python_test(kubernetes_short SCRIPT control_plane_test.py ARGUMENTS Short NEEDS kubernetes LABELS release)
set_tests_properties(kubernetes_short PROPERTIES COST 1000)
kvd_python_test(alerts_metrics SCRIPT alerts_test.py ARGUMENTS Metrics LABELS release)

kvd_python_test(kubernetes_long SCRIPT control_plane_test.py ARGUMENTS Long NEEDS kubernetes LABELS kubernetes)
set_tests_properties(kubernetes_long PROPERTIES TIMEOUT 3000)
kvd_python_test(chart SCRIPT chart_test.py NEEDS kubernetes LABELS kubernetes)
kvd_python_test(chart_upgrade SCRIPT chart_upgrade_test.py NEEDS kubernetes LABELS kubernetes)
kvd_python_test(alerts_rules SCRIPT alerts_test.py ARGUMENTS Rules LABELS kubernetes)

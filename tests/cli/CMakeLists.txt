# Tests of kvctl as people and scripts use it. They start it very often, so they run in the optimised build.
kvd_python_test(browse SCRIPT browse_test.py LABELS tools)
kvd_python_test(ids SCRIPT ids_test.py LABELS tools)
kvd_python_test(text SCRIPT text_test.py LABELS tools)
kvd_python_test(etcdctl_options SCRIPT etcdctl_options_test.py LABELS tools)
kvd_python_test(etcd_names SCRIPT etcd_names_test.py LABELS tools)
kvd_python_test(cli SCRIPT cli_test.py LABELS tools)
kvd_python_test(client SCRIPT client_test.py LABELS tools)
kvd_python_test(completion SCRIPT completion_test.py LABELS tools)
kvd_python_test(long_running SCRIPT long_running_test.py LABELS tools)
kvd_python_test(shell SCRIPT shell_test.py LABELS tools)
kvd_python_test(shell_recipes SCRIPT shell_recipes_test.py LABELS tools)
kvd_python_test(kvctl_scripts SCRIPT scripts_test.py LABELS tools)
kvd_python_test(long_running_with_etcd SCRIPT long_running_test.py LABELS release ENVIRONMENT KVD_TEST_SERVER=etcd)
kvd_python_test(kvctl_users SCRIPT kvctl_users_test.py LABELS tools)
kvd_python_test(kvctl_users_with_etcd SCRIPT kvctl_users_test.py LABELS release ENVIRONMENT KVD_TEST_SERVER=etcd)

# The longest tests start first.
set_tests_properties(cli long_running PROPERTIES COST 100)

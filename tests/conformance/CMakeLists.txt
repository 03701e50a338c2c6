# Tests that run against etcd as well as against kvd, or that move data between the two. The labels choose the build
# (tests/README.md): `conformance` and `clients` run under AddressSanitizer; `differential`, which sends random requests, and
# `release` in the optimised build.
kvd_python_test(conformance_etcdctl SCRIPT etcdctl_test.py LABELS conformance)
kvd_python_test(conformance_members SCRIPT etcdctl_member_test.py LABELS conformance)
kvd_python_test(conformance_leases SCRIPT etcdctl_lease_test.py LABELS conformance)
kvd_python_test(conformance_watch SCRIPT watch_test.py LABELS conformance)
kvd_python_test(conformance_python SCRIPT python_test.py LABELS conformance)
kvd_python_test(conformance_python_watches SCRIPT python_watch_test.py LABELS conformance)
kvd_python_test(conformance_gateway_clients SCRIPT gateway_clients_test.py LABELS clients)
kvd_python_test(etcd3gw_watch SCRIPT etcd3gw_watch_test.py LABELS clients)
kvd_python_test(conformance_npm SCRIPT npm_test.py LABELS clients)
kvd_python_test(conformance_random SCRIPT random_test.py LABELS differential ARGUMENTS --seeds 60)
kvd_python_test(conformance_random_json SCRIPT random_test.py LABELS differential ARGUMENTS --over json --seeds 40)
kvd_python_test(conformance_random_follower SCRIPT random_test.py LABELS differential ARGUMENTS --members 3 --seeds 20)
kvd_python_test(json_mapping SCRIPT json_mapping_test.py NEEDS twin LABELS differential)
kvd_python_test(gateway SCRIPT gateway_test.py LABELS conformance)
kvd_python_test(json_streams SCRIPT json_streams_test.py LABELS conformance)
kvd_python_test(websocket SCRIPT websocket_test.py LABELS conformance)
kvd_python_test(conformance_users SCRIPT auth_test.py LABELS conformance)
kvd_python_test(policy SCRIPT policy_test.py LABELS conformance)
kvd_python_test(policy_random SCRIPT policy_random_test.py LABELS release)
kvd_python_test(jwt SCRIPT jwt_test.py LABELS conformance)
kvd_python_test(outdated_logins SCRIPT outdated_logins_test.py NEEDS twin LABELS differential)
kvd_python_test(certificates SCRIPT certificates_test.py LABELS conformance)
kvd_python_test(certificates_with_etcd SCRIPT certificates_test.py LABELS release ENVIRONMENT KVD_TEST_SERVER=etcd)
kvd_python_test(certificate_rules SCRIPT certificate_rules_test.py LABELS conformance)
kvd_python_test(in_place_of_etcd SCRIPT in_place_of_etcd_test.py LABELS conformance)
kvd_python_test(variables SCRIPT variables_test.py NEEDS twin LABELS release)
kvd_python_test(move SCRIPT move_test.py LABELS conformance)
kvd_python_test(convert_restored SCRIPT convert_restored_test.py LABELS conformance)
kvd_python_test(tls SCRIPT tls_test.py LABELS conformance)
kvd_python_test(tls_with_etcd SCRIPT tls_test.py LABELS release ENVIRONMENT KVD_TEST_SERVER=etcd)
kvd_python_test(peer_schemes SCRIPT peer_schemes_test.py LABELS release)
kvd_python_test(workload_identities SCRIPT workload_identities_test.py LABELS conformance)
kvd_python_test(space SCRIPT space_test.py LABELS conformance)
kvd_python_test(etcd_snapshots SCRIPT etcd_snapshot_test.py LABELS conformance)

# The longest tests start first.
set_tests_properties(policy conformance_users PROPERTIES COST 100)

# `tools/dev test` runs these in the optimised build.
set_property(TEST conformance_etcdctl conformance_members conformance_leases conformance_watch conformance_python
  conformance_python_watches gateway websocket conformance_random APPEND PROPERTY LABELS quick)

set_property(TEST conformance_watch gateway APPEND PROPERTY LABELS sample)

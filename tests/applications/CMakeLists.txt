# Real applications and their libraries. patroni_test.py and vanished_machine_test.py run on demand (tests/README.md).
kvd_python_test(ended_watches SCRIPT ended_watches_test.py NEEDS twin LABELS release)
kvd_python_test(faulty_member_go_client SCRIPT faulty_member_test.py NEEDS twin LABELS release)
kvd_python_test(serving SCRIPT serving_test.py NEEDS twin LABELS release)
kvd_python_test(every_method_without_quorum SCRIPT every_method_test.py NEEDS twin LABELS release)

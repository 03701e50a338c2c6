# Real applications and their libraries. patroni_test.py runs on demand (tests/README.md).
kvd_python_test(ended_watches SCRIPT ended_watches_test.py NEEDS twin LABELS release)

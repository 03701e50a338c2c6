# Tests the files that `cmake --install` installs. Only for the release build, as the test checks its compiler options.
kvd_python_test(install SCRIPT install_test.py LABELS release)
kvd_python_test(embedding SCRIPT embedding_test.py LABELS release)
kvd_python_test(client_example SCRIPT client_example_test.py LABELS release)

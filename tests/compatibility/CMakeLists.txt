# The promises to users of released builds. tests/install builds and runs program_of_588fb1c.cc and program_of_fead8ac.cc.
kvd_python_test(compatibility SCRIPT compatibility_test.py LABELS release quick)

# For each model, one complete search and one removed rule. run.py without arguments runs all checks.
kvd_python_test(model SCRIPT run.py LABELS release
  ARGUMENTS bootstrap without-nonce-must-match one-disk without-vote-shows-run damage without-needs-source pairs without-entry-of-term
    revert without-mark-is-durable)

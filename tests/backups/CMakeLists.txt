# Tests of snapshots, backups and the archive of the log, with real servers. They run under AddressSanitizer.
kvd_python_test(damaged_data SCRIPT damaged_data_test.py LABELS backups)
kvd_python_test(salvage SCRIPT salvage_test.py LABELS backups)
kvd_python_test(snapshot SCRIPT snapshot_test.py LABELS backups)
kvd_python_test(archive SCRIPT archive_test.py LABELS backups)
kvd_python_test(backups SCRIPT backup_test.py LABELS backups)
# Sanitizers do not work with libfaketime.
kvd_python_test(backups_clock SCRIPT backup_test.py ARGUMENTS -k clock LABELS release)
kvd_python_test(remote_backups SCRIPT remote_backup_test.py NEEDS mounts LABELS backups)
kvd_python_test(backup_service SCRIPT service_test.py NEEDS mounts LABELS backups)
# LeakSanitizer does not work under strace.
kvd_python_test(backups_interrupted SCRIPT interruption_test.py NEEDS mounts LABELS release)
kvd_python_test(backups_judge SCRIPT judge_test.py LABELS backups)
kvd_python_test(backups_reading SCRIPT reading_test.py LABELS backups)

kvd_release_test(backups_of_last_release ${KVD_PYTHON} ${CMAKE_CURRENT_SOURCE_DIR}/released_readers_test.py)

set_property(TEST archive APPEND PROPERTY LABELS sample)

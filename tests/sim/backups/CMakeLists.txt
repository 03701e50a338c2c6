kvd_test(sim_backups_test
  SOURCES backups_test.cc checks.cc folder.cc host.cc member.cc remote.cc scheduler.cc service.cc world.cc ../cluster/fiber.cc
  LINKS tools_backup_steps
  LABELS sim
  OPTIMISED
  SPARE_TIME a 2000)

kvd_test(sim_backups_test
  SOURCES histories_test.cc promises_test.cc retention_test.cc uploads_test.cc
    accidents.cc checks.cc folder.cc host.cc life.cc member.cc remote.cc scheduler.cc scripted_life.cc service.cc world.cc
    ../cluster/fiber.cc
  LINKS tools_backup_steps
  LABELS sim
  OPTIMISED
  SPARE_TIME a 2000)

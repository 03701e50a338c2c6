kvd_test(sim_directory_test
  SOURCES lone_member.cc mixed_parts_test.cc procedures_test.cc restored_members_test.cc
  LINKS sim_lib
  LABELS sim
  SPARE_TIME a 2002
  OPTIMISED)

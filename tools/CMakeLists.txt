add_subdirectory(common)
add_subdirectory(backups)
add_subdirectory(kvctl)  # takes longest to compile, so it starts first
add_subdirectory(kvd)
add_subdirectory(kvwal)
add_subdirectory(kvsnap)
if(KVD_INSTALL)
  add_subdirectory(packaging)
endif()

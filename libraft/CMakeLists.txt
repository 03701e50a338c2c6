# libraft can be built without the rest of kvd, and then needs none of its dependencies.
if(NOT TARGET kvd_flags)
  cmake_minimum_required(VERSION 4.4)
  project(kvd-raft LANGUAGES CXX)
  include(cmake/settings.cmake)
endif()

# From the inside out; a module links only modules above it in this list.
add_subdirectory(base)
add_subdirectory(core)
add_subdirectory(membership)
add_subdirectory(socket)
add_subdirectory(disk)
add_subdirectory(directory)
add_subdirectory(legacy)
add_subdirectory(repair)
add_subdirectory(log)
add_subdirectory(net)
add_subdirectory(replica)
add_subdirectory(cluster)
add_subdirectory(lifecycle)
add_subdirectory(node)

kvd_compile_together(raft_socket raft_net)
kvd_compile_together(raft_membership raft_log)
kvd_compile_together(raft_directory raft_legacy raft_repair raft_cluster raft_lifecycle)
kvd_compile_together(raft_replica raft_node)

kvd_library(raft
  LINKS raft_node
  DESCRIPTION "Raft consensus for C++ programs that replicate a state machine"
  CLIENT_PART raft-base raft_base raft_socket_plain
  HEADERS libraft/base/log_event.h libraft/disk/disk_env.h libraft/disk/state_database.h libraft/disk/write_behind.h
          libraft/log/log_store.h libraft/net/asio_transport.h libraft/node/driver.h libraft/node/node.h
          libraft/node/options.h libraft/node/snapshot.h libraft/node/state_machine.h)

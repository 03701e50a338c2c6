# An example of a project that uses the installed libraft. It is not part of kvd's build:
#   cmake -B build libraft/example && cmake --build build && build/counter /tmp/counter
cmake_minimum_required(VERSION 4.4)
project(counter LANGUAGES CXX)

find_package(kvd-raft 0.1 REQUIRED)

add_executable(counter counter.cc)
target_link_libraries(counter PRIVATE kvd::raft)

find_library(LEVELDB leveldb REQUIRED)
find_path(LEVELDB_HEADERS leveldb/db.h REQUIRED)
add_executable(ledger ledger.cc)
target_include_directories(ledger SYSTEM PRIVATE ${LEVELDB_HEADERS})
target_link_libraries(ledger PRIVATE kvd::raft ${LEVELDB})

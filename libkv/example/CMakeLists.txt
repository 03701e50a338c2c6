# Examples of programs that use the installed libkv. They are not part of kvd's build:
#   cmake -B build libkv/example && cmake --build build
cmake_minimum_required(VERSION 4.4)
project(kv_examples LANGUAGES CXX)

find_package(kvd-kv 0.1 REQUIRED)

add_executable(member member.cc)
target_link_libraries(member PRIVATE kvd::kv)

add_executable(client client.cc)
target_link_libraries(client PRIVATE kvd::kv)

add_executable(cache cache.cc)
target_link_libraries(cache PRIVATE kvd::kv)

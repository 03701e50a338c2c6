# Benchmarks: they are built on request, print their results, and are not run by ctest.

add_executable(mvcc_bench mvcc_bench.cc)
target_link_libraries(mvcc_bench PRIVATE kvd_flags kvd_warnings kv_machine leveldb::leveldb)

add_executable(member_bench member_bench.cc)
target_link_libraries(member_bench PRIVATE kvd_flags kvd_warnings kv_server)
kvd_tool(rpc_bench STATIC_MODULES SOURCES rpc_bench.cc LINKS kv_rpc)
kvd_tool(compression_bench STATIC_MODULES SOURCES compression_bench.cc LINKS kv_mvcc)
kvd_tool(log_bench STATIC_MODULES SOURCES log_bench.cc LINKS raft_log)
kvd_tool(snapshot_bench STATIC_MODULES SOURCES snapshot_bench.cc LINKS kv_machine)
kvd_tool(watch_bench STATIC_MODULES SOURCES watch_bench.cc LINKS kv_rpc kv_proto)
kvd_tool(node_bench SOURCES node_bench.cc LINKS raft_node)
kvd_tool(client_bench SOURCES client_bench.cc LINKS kvd_lib)

# Tests of the benchmarks themselves.
kvd_python_test(bench_results SCRIPT results_test.py LABELS release)
kvd_python_test(bench_outages SCRIPT outages_test.py LABELS release)
kvd_python_test(bench_disks SCRIPT disks_test.py LABELS release)
kvd_python_test(bench_memory SCRIPT memory_test.py LABELS release)
kvd_python_test(bench_operations SCRIPT operations_test.py NEEDS twin LABELS release)
kvd_python_test(bench_tables SCRIPT tables_test.py LABELS release)
add_dependencies(release_tests node_bench client_bench)

kvd_test(mvcc_test
  SOURCES changes_test.cc cold_reads_test.cc concurrency_test.cc history_hash_test.cc history_test.cc history_times_test.cc key_index_test.cc model_test.cc packed_keys_test.cc range_test.cc
          copy_plan_test.cc dictionary_test.cc generations_test.cc reclaim_test.cc record_test.cc recover_test.cc returned_rows_test.cc saved_index_test.cc store_test.cc
  LINKS kv_mvcc test_support
  LABELS unit threads
  OPTIMISED)

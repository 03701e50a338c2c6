kvd_test(base_test
  SOURCES base64_test.cc bytes_test.cc checksum_test.cc delayed_wakeups_test.cc escape_test.cc queue_test.cc result_test.cc source_address_test.cc utf8_test.cc
    descriptor_test.cc file_text_test.cc format_test.cc text_record_test.cc waiting_test.cc worker_test.cc
  LINKS raft_base
  LABELS unit threads)

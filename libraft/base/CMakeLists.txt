kvd_module(raft_base
  SOURCES base64.cc delayed_wakeups.cc descriptors.cc durable_file.cc error.cc duration.cc escape.cc file_text.cc format.cc log_event.cc source_address.cc units.cc url.cc utf8.cc
    ownership.cc system_error.cc text_record.cc thread.cc url_spelling.cc worker.cc
  LINKS Boost::headers PkgConfig::XXHASH)

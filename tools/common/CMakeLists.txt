# Code that the programs have in common.
kvd_module(tools_common
  SOURCES
    atomic_file.cc
    completion.cc
    completion_script.cc
    connection.cc
    error_exit.cc
    escape.cc
    format.cc
    help.cc
    histogram.cc
    initial_cluster.cc
    join_token.cc
    key_diff.cc
    key_usage.cc
    kubernetes.cc
    line_reader.cc
    option_tables.cc
    options.cc
    program.cc
    progress.cc
    password.cc
    suggestion.cc
    table.cc
    terminal.cc
    timestamp.cc
  LINKS raft_base kv_client kv_json Boost::program_options OpenSSL::Crypto)

# Code that the programs have in common.
kvd_module(tools_common HEADERS api
  SOURCES
    cli/completion.cc cli/help.cc cli/option_advice.cc cli/options.cc cli/outcome.cc cli/password.cc cli/program.cc
    cluster/connection.cc cluster/contexts.cc cluster/join_token.cc cluster/sources.cc cluster/tls_advice.cc
    files/atomic_file.cc files/leftovers.cc files/line_reader.cc files/scratch_directory.cc files/spool.cc
    keys/key_diff.cc keys/key_usage.cc keys/kubernetes.cc keys/line_diff.cc
    output/colour.cc output/format.cc output/hint.cc output/histogram.cc output/layout.cc output/progress.cc output/text.cc
    output/timestamp.cc
    process/child.cc process/descriptors.cc process/signals.cc process/supervisor.cc process/terminal_guard.cc
  LINKS raft_base kv_client kv_json kv_version Boost::program_options OpenSSL::Crypto)

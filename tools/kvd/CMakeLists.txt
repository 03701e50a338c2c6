# All of kvd that the unit tests link to.
kvd_module(kvd_lib COLD
  SOURCES config.cc config_file.cc etcd_exit.cc foreign_variables.cc help.cc join.cc log.cc log_file.cc login_settings.cc
    move.cc notify.cc options.cc preflight.cc settings.cc signals.cc systemd.cc values.cc
  LINKS tools_common kv_member spdlog::spdlog Boost::json PkgConfig::YAML ZLIB::ZLIB)

kvd_tool(kvd COLD SOURCES main.cc LINKS kvd_lib)
kvd_use_mimalloc(kvd)

# Everything except main(), so that the tests can link to it.
kvd_module(kvsnap_lib COLD HEADERS api
  SOURCES backup_commands.cc convert.cc etcdutl.cc info.cc key_commands.cc restore.cc salvage.cc
    serve.cc setup.cc status.cc trial.cc
  LINKS tools_backup_service tools_backups)
kvd_tool(kvsnap COLD SOURCES main.cc LINKS kvsnap_lib)

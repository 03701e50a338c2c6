kvd_module(kv_move COLD HEADERS api SOURCES convert.cc etcd_member.cc move_files.cc LINKS kv_api kv_directory Boost::json)

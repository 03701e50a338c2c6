kvd_module(kv_move SOURCES convert.cc etcd_member.cc move_files.cc LINKS kv_api kv_directory Boost::json)

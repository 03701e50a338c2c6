kvd_module(kv_move SOURCES convert.cc etcd_member.cc requests.cc LINKS kv_api Boost::json)

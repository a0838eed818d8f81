find_package(CURL 7.85 REQUIRED)

outrider_module(net outrider_base)
target_link_libraries(outrider_net PRIVATE CURL::libcurl)

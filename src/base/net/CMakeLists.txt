# Earlier versions sign only some headers, and wait for a DNS look-up when a request is dropped.
find_package(CURL 7.87 REQUIRED)

outrider_module(net outrider_base outrider_loop)
target_link_libraries(outrider_net PRIVATE CURL::libcurl)

find_package(CURL 7.85 REQUIRED)

outrider_module(rabbitmq outrider_base outrider_loop outrider_keyed PkgConfig::RABBITMQ)
target_link_libraries(outrider_rabbitmq PRIVATE CURL::libcurl)
outrider_cold(outrider_rabbitmq "/rabbit_(access|probe)\\.cc$")

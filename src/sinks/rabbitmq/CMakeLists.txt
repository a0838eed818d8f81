find_package(CURL 7.85 REQUIRED)

outrider_module(rabbitmq outrider_base outrider_loop outrider_keyed PkgConfig::RABBITMQ)
target_link_libraries(outrider_rabbitmq PRIVATE outrider_net CURL::libcurl fmt::fmt)
if(RABBITMQ_VERSION VERSION_GREATER_EQUAL 0.12) # Its headers moved into a folder.
  target_compile_definitions(outrider_rabbitmq PUBLIC OUTRIDER_RABBITMQ_FOLDER)
endif()
outrider_cold(outrider_rabbitmq "/rabbit_(access|probe)\\.cc$")

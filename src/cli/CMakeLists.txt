outrider_module(cli outrider_config)
target_link_libraries(outrider_cli PRIVATE CLI11::CLI11 ${CMAKE_DL_LIBS})
outrider_level(outrider_cli -O0)  # CLI11, as in src/app.

outrider_module(cli outrider_config)
target_link_libraries(outrider_cli PRIVATE CLI11::CLI11)

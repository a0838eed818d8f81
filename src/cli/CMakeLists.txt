outrider_module(cli outrider_config)
target_link_libraries(outrider_cli PRIVATE CLI11::CLI11 ${CMAKE_DL_LIBS})
outrider_compile_unit(outrider_cli main ${OUTRIDER_CLI11})

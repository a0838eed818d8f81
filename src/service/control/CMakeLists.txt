outrider_module(control outrider_base outrider_loop)
outrider_compile_unit(outrider_control main ${OUTRIDER_COLD})

outrider_module(driver outrider_base outrider_config outrider_loop)
outrider_compile_unit(outrider_driver main ${OUTRIDER_COLD})

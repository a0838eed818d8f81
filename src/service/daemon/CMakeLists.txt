outrider_module(daemon outrider_admin outrider_metrics outrider_version)
outrider_compile_unit(outrider_daemon main ${OUTRIDER_COLD})
target_link_libraries(outrider_daemon PRIVATE fmt::fmt)

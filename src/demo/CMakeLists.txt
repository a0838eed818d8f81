outrider_module(demo outrider_postgres PkgConfig::rdkafka)
outrider_compile_unit(outrider_demo main ${OUTRIDER_COLD})
target_compile_definitions(outrider_demo INTERFACE OUTRIDER_DEMO)

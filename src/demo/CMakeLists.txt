pkg_check_modules(LIBPQ REQUIRED IMPORTED_TARGET libpq)
outrider_module(demo outrider_base PkgConfig::LIBPQ PkgConfig::rdkafka)
outrider_cold(outrider_demo)
target_compile_definitions(outrider_demo INTERFACE OUTRIDER_DEMO)

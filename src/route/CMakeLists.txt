pkg_check_modules(PCRE2 REQUIRED IMPORTED_TARGET GLOBAL libpcre2-8)
outrider_module(route outrider_base PkgConfig::PCRE2)
target_link_libraries(outrider_route PRIVATE fmt::fmt)
outrider_level(outrider_route -O3)  # At -O2 a row takes a tenth more instructions.

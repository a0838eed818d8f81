pkg_check_modules(PCRE2 REQUIRED IMPORTED_TARGET GLOBAL libpcre2-8)
outrider_module(route outrider_base PkgConfig::PCRE2)
target_link_libraries(outrider_route PRIVATE fmt::fmt)

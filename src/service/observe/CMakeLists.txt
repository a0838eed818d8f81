find_package(spdlog REQUIRED)
find_package(prometheus-cpp REQUIRED)
find_package(OpenSSL REQUIRED COMPONENTS Crypto)
pkg_check_modules(MICROHTTPD REQUIRED IMPORTED_TARGET libmicrohttpd)

outrider_module(observe outrider_base outrider_loop)
outrider_compile_unit(outrider_observe main -O1)  # Its histograms count rows.
# spdlog's symbols have no version, so in a service its own spdlog would replace a shared one.
target_link_libraries(outrider_observe PRIVATE spdlog::spdlog_header_only prometheus-cpp::core
                                               PkgConfig::MICROHTTPD OpenSSL::Crypto)

find_package(OpenSSL REQUIRED COMPONENTS Crypto)
outrider_module(keyed outrider_base outrider_driver outrider_route OpenSSL::Crypto)
target_link_libraries(outrider_keyed PRIVATE fmt::fmt)

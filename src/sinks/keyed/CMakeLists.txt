find_package(OpenSSL REQUIRED COMPONENTS Crypto)
outrider_module(keyed outrider_base OpenSSL::Crypto)
target_link_libraries(outrider_keyed PRIVATE fmt::fmt)

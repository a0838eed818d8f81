find_package(OpenSSL 3 REQUIRED COMPONENTS Crypto)

outrider_sink(webhook outrider_keyed outrider_net)
target_link_libraries(outrider_webhook PRIVATE OpenSSL::Crypto)

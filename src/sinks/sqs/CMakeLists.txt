find_package(CURL REQUIRED)
find_package(OpenSSL REQUIRED COMPONENTS Crypto)

outrider_sink(sqs outrider_aws outrider_keyed outrider_net)
target_link_libraries(outrider_sqs PRIVATE CURL::libcurl OpenSSL::Crypto)

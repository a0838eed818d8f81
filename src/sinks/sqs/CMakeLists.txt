# Earlier versions sign only some headers, and wait for a DNS look-up when a request is dropped.
find_package(CURL 7.87 REQUIRED)
find_package(OpenSSL REQUIRED COMPONENTS Crypto)

outrider_sink(sqs outrider_aws outrider_keyed)
target_link_libraries(outrider_sqs PRIVATE outrider_net CURL::libcurl OpenSSL::Crypto)

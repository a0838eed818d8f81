pkg_check_modules(rdkafka REQUIRED IMPORTED_TARGET GLOBAL rdkafka>=2.0.2)
outrider_sink(kafka outrider_aws outrider_checkpoint PkgConfig::rdkafka)
target_link_libraries(outrider_kafka PRIVATE fmt::fmt ${CMAKE_DL_LIBS})
set(cold doctor doctor_probe driver pipeline_settings position_topic_place
         credentials kafka_login oauth_token producer_config token_failure
         admin_requests position_reader position_search position_topic session tenure_search
         topic_creation topic_listing)
list(JOIN cold "|" cold)
outrider_unit(outrider_kafka cold "/(${cold})\\.cc$" ${OUTRIDER_COLD})

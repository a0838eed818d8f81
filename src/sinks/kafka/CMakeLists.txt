pkg_check_modules(rdkafka REQUIRED IMPORTED_TARGET GLOBAL rdkafka>=2.0.2)
outrider_sink(kafka outrider_aws outrider_checkpoint PkgConfig::rdkafka)
target_link_libraries(outrider_kafka PRIVATE fmt::fmt)
outrider_cold(outrider_kafka
              "/(doctor|doctor_probe|driver|pipeline_settings|position_topic_place)\\.cc$")

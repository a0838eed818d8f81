pkg_check_modules(rdkafka REQUIRED IMPORTED_TARGET GLOBAL rdkafka>=2.0.2)
outrider_module(kafka outrider_aws outrider_base outrider_checkpoint outrider_config outrider_loop
                PkgConfig::rdkafka)
target_link_libraries(outrider_kafka PRIVATE fmt::fmt)
outrider_cold(outrider_kafka "/doctor_probe\\.cc$")

outrider_module(pipeline outrider_aws outrider_base outrider_config outrider_debezium outrider_decode
                outrider_kafka outrider_keyed outrider_loop outrider_observe outrider_postgres
                outrider_relay outrider_registry outrider_route outrider_sqs outrider_stdout)
if(TARGET PkgConfig::RABBITMQ)
  target_link_libraries(outrider_pipeline PUBLIC outrider_rabbitmq)
  target_compile_definitions(outrider_pipeline
                             PUBLIC OUTRIDER_RABBITMQ_VERSION="${RABBITMQ_VERSION}")
endif()

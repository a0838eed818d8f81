outrider_module(pipeline outrider_aws outrider_base outrider_config outrider_debezium outrider_decode
                outrider_loop outrider_observe outrider_postgres
                outrider_relay outrider_registry outrider_route outrider_sinks outrider_spans
                outrider_stdout)

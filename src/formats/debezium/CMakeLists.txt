outrider_module(debezium outrider_base outrider_route)
target_link_libraries(outrider_debezium PRIVATE fmt::fmt)
outrider_unit(outrider_debezium cold "/debezium/import/" ${OUTRIDER_COLD})
outrider_embed(outrider_debezium kDebeziumPage import/debezium.md.in)

outrider_module(debezium outrider_base outrider_route)
target_link_libraries(outrider_debezium PRIVATE fmt::fmt)
outrider_cold(outrider_debezium "/debezium/import/")

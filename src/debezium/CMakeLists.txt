outrider_module(debezium outrider_base outrider_route)
target_link_libraries(outrider_debezium PRIVATE fmt::fmt)
outrider_unity_group(outrider_debezium import "/debezium/import/")

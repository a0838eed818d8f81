outrider_room(debezium outrider_base outrider_route)
target_link_libraries(outrider_debezium PRIVATE fmt::fmt)

outrider_module(relay outrider_base outrider_route outrider_decode)
target_link_libraries(outrider_relay PRIVATE fmt::fmt)

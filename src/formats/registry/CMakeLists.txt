outrider_module(registry outrider_base outrider_loop outrider_route)
target_link_libraries(outrider_registry PRIVATE outrider_net)
outrider_unit(outrider_registry cold "/registry_(http|protocol)" ${OUTRIDER_COLD})

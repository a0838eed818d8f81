outrider_module(verify outrider_commands)
target_link_libraries(outrider_verify PRIVATE fmt::fmt)
outrider_cold(outrider_verify)

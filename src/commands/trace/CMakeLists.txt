outrider_module(trace outrider_verify)
target_link_libraries(outrider_trace PRIVATE fmt::fmt)
outrider_cold(outrider_trace)

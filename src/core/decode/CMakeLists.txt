outrider_module(decode outrider_base)
target_link_libraries(outrider_decode PRIVATE fmt::fmt)

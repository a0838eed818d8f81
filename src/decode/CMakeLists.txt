outrider_module(decode outrider_base)
target_link_libraries(outrider_decode PRIVATE fmt::fmt)
outrider_level(outrider_decode -O3)  # At -O2 a pgoutput row takes a quarter more instructions.

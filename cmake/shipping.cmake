# How the binaries of the packages are built (OUTRIDER_SHIP): hardened, and optimised as a whole.
# packaging/hardening.py checks the result.
file(STRINGS ${PROJECT_SOURCE_DIR}/packaging/hardening-flags hardening REGEX "^-")
add_compile_options(${hardening} -fno-plt)
add_link_options(LINKER:-z,relro,-z,now,-z,noexecstack)
# Objects for the library have -fPIC, which -fPIE would override.
set(is_program $<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>)
add_compile_options($<$<OR:${is_program},$<NOT:$<BOOL:${OUTRIDER_EMBEDDED}>>>:-fPIE>)
add_link_options($<${is_program}:-pie>)
# Lines and inlined functions, for the symbols that resolve a crash report.
add_compile_options(-g1)
add_link_options(-g1)
set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)

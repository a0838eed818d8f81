# How the binary of the packages is built (OUTRIDER_SHIP): hardened, and optimised as a whole.
# packaging/hardening.py checks the result.
file(STRINGS ${PROJECT_SOURCE_DIR}/packaging/hardening-flags hardening REGEX "^-")
add_compile_options(${hardening} -fPIE -fno-plt)
add_link_options(-pie LINKER:-z,relro,-z,now,-z,noexecstack)
# Lines and inlined functions, for the symbols that resolve a crash report.
add_compile_options(-g1)
add_link_options(-g1)
set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)

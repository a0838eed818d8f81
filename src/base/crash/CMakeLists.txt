find_package(Threads REQUIRED)
outrider_module(crash outrider_base Threads::Threads ${CMAKE_DL_LIBS})
# The report names the build by this id, which not every linker adds by itself.
target_link_options(outrider_crash INTERFACE LINKER:--build-id=sha1)
if(OUTRIDER_SANITIZE)
  target_compile_definitions(outrider_crash PRIVATE OUTRIDER_SANITIZED)
endif()

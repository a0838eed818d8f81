outrider_module(admin outrider_pipeline outrider_control outrider_version)
target_link_libraries(outrider_admin PRIVATE fmt::fmt)
outrider_compile_unit(outrider_admin main ${OUTRIDER_COLD})
outrider_unit(outrider_admin republish "/republish_job\\.cc$" ${OUTRIDER_COLD})

# The page goes into the binary; a change of it is a reason to read it again.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS status_page.html)
file(READ status_page.html OUTRIDER_STATUS_PAGE)
configure_file(status_page.cc.in status_page.cc @ONLY)
target_sources(outrider_admin PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/status_page.cc)

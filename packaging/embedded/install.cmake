# Installs the file OUTRIDER_LIBRARY as component embedded, which needs the component dev beside it.
# Needs OUTRIDER_ROOT, OUTRIDER_VERSION, OUTRIDER_SOVERSION and GNUInstallDirs.
set(soname liboutrider-embedded.so.${OUTRIDER_SOVERSION})
set(libdir ${CMAKE_INSTALL_LIBDIR})
if(IS_ABSOLUTE ${libdir})
  file(RELATIVE_PATH libdir ${CMAKE_INSTALL_PREFIX} ${libdir})
endif()
# The installed files name each other by relative paths, so that the prefix can be moved.
file(RELATIVE_PATH pkgconfig_to_prefix /prefix/${libdir}/pkgconfig /prefix)

set(staged ${CMAKE_CURRENT_BINARY_DIR}/embedded-files)
foreach(file OutriderEmbedded.cmake outrider-embedded.pc copy_files.cmake)
  configure_file(${CMAKE_CURRENT_LIST_DIR}/${file}.in ${staged}/${file} @ONLY)
endforeach()
file(CREATE_LINK ${soname} ${staged}/liboutrider-embedded.so SYMBOLIC)
install(CODE "set(OUTRIDER_LIBRARY \"${OUTRIDER_LIBRARY}\")
              include(\"${staged}/copy_files.cmake\")"
        COMPONENT embedded ${OUTRIDER_ONLY_ON_REQUEST})

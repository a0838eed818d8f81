# Installs the C++ client as component dev: headers alone, the same for every machine.
# Needs OUTRIDER_ROOT, OUTRIDER_VERSION and CMAKE_INSTALL_DATADIR.
string(REGEX MATCH "^[0-9.]+" numbers "${OUTRIDER_VERSION}")
include(CMakePackageConfigHelpers)
write_basic_package_version_file(${CMAKE_CURRENT_BINARY_DIR}/OutriderConfigVersion.cmake
                                 VERSION ${numbers} COMPATIBILITY SameMajorVersion ARCH_INDEPENDENT)
foreach(module outrider-emit outrider-inbox)
  configure_file(${CMAKE_CURRENT_LIST_DIR}/${module}.pc.in ${module}.pc @ONLY)
  install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${module}.pc
          DESTINATION ${CMAKE_INSTALL_DATADIR}/pkgconfig COMPONENT dev)
endforeach()
install(FILES ${CMAKE_CURRENT_LIST_DIR}/OutriderConfig.cmake
              ${CMAKE_CURRENT_LIST_DIR}/OutriderTargets.cmake
              ${CMAKE_CURRENT_BINARY_DIR}/OutriderConfigVersion.cmake
        DESTINATION ${CMAKE_INSTALL_DATADIR}/cmake/Outrider COMPONENT dev)
install(DIRECTORY ${OUTRIDER_ROOT}/include/outrider/client DESTINATION include/outrider
        COMPONENT dev)

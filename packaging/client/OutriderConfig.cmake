# find_package(Outrider): the headers for applications, with the libraries that they need.
#
#   target_link_libraries(my_service PRIVATE Outrider::inbox)   # or Outrider::emit, without Kafka
include(CMakeFindDependencyMacro)
find_dependency(PkgConfig)
get_filename_component(OUTRIDER_INCLUDE_DIR "${CMAKE_CURRENT_LIST_DIR}/../../../include" ABSOLUTE)

if(NOT TARGET Outrider::emit)
  pkg_check_modules(OUTRIDER_LIBPQ REQUIRED IMPORTED_TARGET libpq)
  add_library(Outrider::emit INTERFACE IMPORTED)
  target_compile_features(Outrider::emit INTERFACE cxx_std_17)
  target_include_directories(Outrider::emit INTERFACE "${OUTRIDER_INCLUDE_DIR}")
  target_link_libraries(Outrider::emit INTERFACE PkgConfig::OUTRIDER_LIBPQ)

  pkg_check_modules(OUTRIDER_RDKAFKA REQUIRED IMPORTED_TARGET rdkafka)
  add_library(Outrider::inbox INTERFACE IMPORTED)
  target_link_libraries(Outrider::inbox INTERFACE Outrider::emit PkgConfig::OUTRIDER_RDKAFKA)
endif()

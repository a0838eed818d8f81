find_package(RapidJSON REQUIRED)
find_package(utf8cpp REQUIRED)

outrider_module(base tl::expected)
target_include_directories(outrider_base SYSTEM PRIVATE ${RAPIDJSON_INCLUDE_DIRS})
target_link_libraries(outrider_base PRIVATE utf8cpp fmt::fmt)

# RapidJSON's stack adds to a null pointer to find out that it has to allocate.
set_source_files_properties(json.cc PROPERTIES COMPILE_OPTIONS -fno-sanitize=pointer-overflow
                                               SKIP_UNITY_BUILD_INCLUSION ON)

# A library of its own: a commit compiles this one file, and links only what reports the version.
include(${PROJECT_SOURCE_DIR}/cmake/version.cmake)
outrider_version(${PROJECT_SOURCE_DIR})
configure_file(version.cc.in version.cc @ONLY)
add_library(outrider_version STATIC ${CMAKE_CURRENT_BINARY_DIR}/version.cc)
target_include_directories(outrider_version PUBLIC ${PROJECT_SOURCE_DIR}/include)

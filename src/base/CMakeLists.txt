# Headers alone. Their CMake packages differ from release to release, or are missing.
find_path(OUTRIDER_RAPIDJSON rapidjson/reader.h REQUIRED)
find_path(OUTRIDER_UTF8CPP utf8/core.h PATH_SUFFIXES utf8cpp REQUIRED)
find_package(OpenSSL REQUIRED COMPONENTS Crypto)

outrider_module(base tl::expected)
target_include_directories(outrider_base SYSTEM PRIVATE ${OUTRIDER_RAPIDJSON} ${OUTRIDER_UTF8CPP})
target_link_libraries(outrider_base PRIVATE fmt::fmt OpenSSL::Crypto ${CMAKE_DL_LIBS})

# RapidJSON's stack adds to a null pointer to find out that it has to allocate.
set_source_files_properties(json.cc PROPERTIES COMPILE_OPTIONS -fno-sanitize=pointer-overflow
                                               SKIP_UNITY_BUILD_INCLUSION ON)

# A library of its own: a commit compiles this one file, and links only what reports the version.
include(${PROJECT_SOURCE_DIR}/cmake/version.cmake)
outrider_version(${PROJECT_SOURCE_DIR})
configure_file(version.cc.in version.cc @ONLY)
add_library(outrider_version STATIC ${CMAKE_CURRENT_BINARY_DIR}/version.cc)
target_include_directories(outrider_version PUBLIC ${PROJECT_SOURCE_DIR}/src)

find_package(RapidJSON REQUIRED)
find_package(utf8cpp REQUIRED)

outrider_room(base tl::expected)
target_include_directories(outrider_base SYSTEM PRIVATE ${RAPIDJSON_INCLUDE_DIRS})
target_link_libraries(outrider_base PRIVATE utf8cpp fmt::fmt)

set_source_files_properties(json.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
if(OUTRIDER_SANITIZE)
  # RapidJSON's stack adds to a null pointer to find out that it has to allocate.
  set_source_files_properties(json.cc PROPERTIES COMPILE_OPTIONS -fno-sanitize=pointer-overflow)
endif()

# One static library a module (docs/internals/architecture.md).
# tests/tidy checks what each may include.
#
# Most compile time goes into headers and templates, so the files of a module are compiled as one
# translation unit. Debug builds compile each file alone, which checks its own includes.
if(CMAKE_BUILD_TYPE STREQUAL "Debug")
  set(OUTRIDER_UNITY OFF)
else()
  set(OUTRIDER_UNITY ON)
endif()

# outrider_optimise(<target> <flag>...): flags that only an optimised build type gets.
function(outrider_optimise target)
  target_compile_options(${target} PRIVATE "$<$<CONFIG:Release,RelWithDebInfo>:${ARGN}>")
endfunction()

# outrider_unity(<target>): compiles the sources that the target has so far as one unit.
function(outrider_unity target)
  set_target_properties(${target} PROPERTIES UNITY_BUILD ${OUTRIDER_UNITY} UNITY_BUILD_MODE GROUP)
  target_compile_options(${target} PRIVATE $<$<CXX_COMPILER_ID:GNU>:-Wno-subobject-linkage>)
  outrider_unity_group(${target} main ".")
endfunction()

# outrider_unity_group(<target> <group> <regex>): the matching sources form a unit of their own.
function(outrider_unity_group target group regex)
  get_target_property(sources ${target} SOURCES)
  list(FILTER sources INCLUDE REGEX "${regex}")
  if(sources)
    set_source_files_properties(${sources} TARGET_DIRECTORY ${target}
                                PROPERTIES UNITY_GROUP ${group})
  endif()
endfunction()

include(${CMAKE_CURRENT_LIST_DIR}/common_headers.cmake)

# outrider_prelude(<name> <flag>...): precompiles the headers that nearly every module includes. It
# is for one level: GCC would accept it at another, and generate different code.
function(outrider_prelude name)
  file(CONFIGURE OUTPUT ${name}.cc CONTENT "")
  add_library(${name} OBJECT EXCLUDE_FROM_ALL ${CMAKE_CURRENT_BINARY_DIR}/${name}.cc)
  target_compile_options(${name} PRIVATE ${ARGN} -pthread)
  target_link_libraries(${name} PRIVATE tl::expected fmt::fmt)
  target_precompile_headers(${name} PRIVATE ${OUTRIDER_COMMON_HEADERS}
                                            ${PROJECT_SOURCE_DIR}/src/base/result.h)
endfunction()

if(CMAKE_BUILD_TYPE STREQUAL "Release" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU"
   AND NOT OUTRIDER_SHIP)
  outrider_prelude(prelude_cold -Og)
  # With it GCC 12 warns of overflows in std::string that are not there, so a build in which
  # warnings are errors goes without.
  if(NOT OUTRIDER_WERROR)
    outrider_prelude(prelude_hot)
    set(unless_precompiled -Wno-array-bounds -Wno-stringop-overflow)
  endif()
endif()

# How a unit is compiled. No row passes through cold code, so it gets the level that compiles
# fastest. That is not -O0, which emits every template. The packages have at least -O2 everywhere.
set(OUTRIDER_HOT PRELUDE prelude_hot ${unless_precompiled})
set(OUTRIDER_COLD PRELUDE prelude_cold -Og)
# CLI11 parses one command line, in less time than it takes to optimise any function of it.
set(OUTRIDER_CLI11 -O0)

# outrider_compile_unit(<target> <group> [PRELUDE <name>] <flag>...): how an optimised build type
# compiles one unit. This is set on the generated file, since CMake takes a source with flags of its
# own out of its unit. Its own support for precompiled headers knows only whole targets.
function(outrider_compile_unit target group)
  cmake_parse_arguments(PARSE_ARGV 2 unit "" PRELUDE "")
  set(flags ${unit_UNPARSED_ARGUMENTS})
  if(OUTRIDER_SHIP)
    list(TRANSFORM flags REPLACE "^-O[01g]$" -O2)
  endif()
  set(precompiled "")
  if(TARGET "${unit_PRELUDE}")
    set(header ${PROJECT_BINARY_DIR}/CMakeFiles/${unit_PRELUDE}.dir/cmake_pch.hxx)
    set(precompiled ${header}.gch)
    list(APPEND flags -Winvalid-pch -include ${header})
    add_dependencies(${target} ${unit_PRELUDE})  # Make knows no rule of another folder.
  endif()
  set_source_files_properties(
    ${CMAKE_CURRENT_BINARY_DIR}/CMakeFiles/${target}.dir/Unity/unity_${group}_cxx.cxx
    PROPERTIES COMPILE_OPTIONS "$<$<CONFIG:Release,RelWithDebInfo>:${flags}>"
               OBJECT_DEPENDS "${precompiled}")
endfunction()

# outrider_unit(<target> <group> <regex> [PRELUDE <name>] <flag>...): the matching sources form a
# unit that is compiled so.
function(outrider_unit target group regex)
  outrider_unity_group(${target} ${group} "${regex}")
  outrider_compile_unit(${target} ${group} ${ARGN})
endfunction()

# outrider_file_local(<target> <name>...): names that several files of a unit define for themselves.
# Each file gets its own spelling, so no header may use them.
function(outrider_file_local target)
  set(code "#define OUTRIDER_PASTE(name, file) name##_##file\n")
  string(APPEND code "#define OUTRIDER_LOCAL(name, file) OUTRIDER_PASTE(name, file)")
  foreach(name ${ARGN})
    string(APPEND code "\n#define ${name} OUTRIDER_LOCAL(${name}, OUTRIDER_FILE)")
  endforeach()
  set_target_properties(${target} PROPERTIES UNITY_BUILD_UNIQUE_ID OUTRIDER_FILE
                                             UNITY_BUILD_CODE_BEFORE_INCLUDE "${code}")
endfunction()

# outrider_without_inner_modules(<variable> <folder of src>): removes from a list of files, in src
# or in tests/unit, those that belong to a module below the folder.
function(outrider_without_inner_modules variable folder)
  set(source ${PROJECT_SOURCE_DIR}/src)
  file(GLOB inner RELATIVE ${source} ${source}/${folder}/*/CMakeLists.txt)
  foreach(list ${inner})
    get_filename_component(module ${list} DIRECTORY)
    list(FILTER ${variable} EXCLUDE REGEX "/(src|unit)/${module}/")
  endforeach()
  set(${variable} ${${variable}} PARENT_SCOPE)
endfunction()

# outrider_module(<name> <dependency>...): every .cc below this folder, as outrider_<name>, in
# the hot unit `main`. A sink's config/ folder is part of the config module instead, and main.cc is
# part of no module, since the tests have their own.
function(outrider_module name)
  file(RELATIVE_PATH folder ${PROJECT_SOURCE_DIR}/src ${CMAKE_CURRENT_SOURCE_DIR})
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cc)
  outrider_without_inner_modules(sources ${folder})
  list(REMOVE_ITEM sources ${CMAKE_CURRENT_SOURCE_DIR}/main.cc)
  file(GLOB sink_options CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/src/sinks/*/config/*.cc)
  if(name STREQUAL "config")
    list(APPEND sources ${sink_options})
  else()
    list(REMOVE_ITEM sources ${sink_options})
  endif()
  add_library(outrider_${name} STATIC ${sources})
  target_include_directories(outrider_${name} PUBLIC ${PROJECT_SOURCE_DIR}/src)
  target_link_libraries(outrider_${name} PUBLIC ${ARGN})
  outrider_unity(outrider_${name})
  outrider_compile_unit(outrider_${name} main ${OUTRIDER_HOT})
  if(TARGET prelude_cold)
    # A precompiled header is valid only with the flags that it was built with.
    target_compile_options(outrider_${name} PRIVATE -pthread)
    target_link_libraries(outrider_${name} PRIVATE fmt::fmt)
  endif()
  set_property(GLOBAL APPEND PROPERTY OUTRIDER_MODULES ${folder})
endfunction()

# outrider_link_hot_objects(<target> [EXCEPT <module>...]): of an inline function the linker keeps
# the first copy, so the fully optimised objects go before the archives.
function(outrider_link_hot_objects target)
  cmake_parse_arguments(PARSE_ARGV 1 hot "" "" EXCEPT)
  foreach(module decode relay route postgres kafka keyed debezium base loop stdout rabbitmq sqs
                 webhook nats handler net registry checkpoint pipeline observe)
    if(TARGET outrider_${module} AND NOT module IN_LIST hot_EXCEPT)
      target_sources(${target} PRIVATE
                     $<FILTER:$<TARGET_OBJECTS:outrider_${module}>,EXCLUDE,unity_cold>)
    endif()
  endforeach()
endfunction()

# outrider_file_literal(<variable> <file>): the file's text as a C++ string literal. CMake runs again
# when the file changes.
function(outrider_file_literal variable file)
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${file})
  file(READ ${file} text)
  set(${variable} "R\"embedded(${text})embedded\"" PARENT_SCOPE)
endfunction()

# outrider_embed(<target> <constant> <file>): defines the std::string_view outrider::<constant> as
# the file's text.
function(outrider_embed target constant file)
  outrider_file_literal(literal ${file})
  set(source ${CMAKE_CURRENT_BINARY_DIR}/generated/${constant}.cc)
  configure_file(${CMAKE_CURRENT_FUNCTION_LIST_DIR}/embedded_text.cc.in ${source} @ONLY)
  target_sources(${target} PRIVATE ${source})
endfunction()

# outrider_sink(<name> <dependency>...): a module with a SinkDriver. outrider_sinks links them all.
add_library(outrider_sinks INTERFACE)
function(outrider_sink name)
  outrider_module(${name} outrider_driver ${ARGN})
  target_link_libraries(outrider_sinks INTERFACE outrider_${name})
endfunction()

# Outrider::emit, Outrider::inbox and Outrider::embedded, for find_package() and add_subdirectory() alike.
#
# The targets are imported and global: any directory may link them, and so may a library that its
# project exports.

# Defines Outrider::<module> if the library is found: by pkg-config, or else by header and name.
function(_outrider_find_library module header library)
  if(TARGET Outrider::${module})
    return()
  endif()
  string(TOUPPER "OUTRIDER_${module}" prefix)
  find_package(PkgConfig QUIET)
  if(PKG_CONFIG_FOUND)
    pkg_check_modules(${prefix} QUIET IMPORTED_TARGET GLOBAL ${module})
  endif()
  if(TARGET PkgConfig::${prefix})
    add_library(Outrider::${module} INTERFACE IMPORTED GLOBAL)
    target_link_libraries(Outrider::${module} INTERFACE PkgConfig::${prefix})
    return()
  endif()
  find_path(${prefix}_HEADER_DIR ${header} PATH_SUFFIXES postgresql pgsql)
  find_library(${prefix}_LIBRARY NAMES ${library} lib${library})
  mark_as_advanced(${prefix}_HEADER_DIR ${prefix}_LIBRARY)
  if(${prefix}_HEADER_DIR AND ${prefix}_LIBRARY)
    add_library(Outrider::${module} INTERFACE IMPORTED GLOBAL)
    target_include_directories(Outrider::${module} INTERFACE "${${prefix}_HEADER_DIR}")
    target_link_libraries(Outrider::${module} INTERFACE "${${prefix}_LIBRARY}")
  endif()
endfunction()

# Defines the targets whose libraries are found. For another, <missing> says what to install.
function(_outrider_add_targets include_dir missing)
  set(${missing} "" PARENT_SCOPE)
  _outrider_find_library(libpq libpq-fe.h pq)
  if(NOT TARGET Outrider::libpq)
    set(${missing} "Outrider::emit needs libpq: install libpq-dev or libpq-devel, or add its \
prefix to CMAKE_PREFIX_PATH" PARENT_SCOPE)
    return()
  endif()
  if(NOT TARGET Outrider::emit)
    add_library(Outrider::emit INTERFACE IMPORTED GLOBAL)
    target_compile_features(Outrider::emit INTERFACE cxx_std_17)
    target_include_directories(Outrider::emit INTERFACE "${include_dir}")
    target_link_libraries(Outrider::emit INTERFACE Outrider::libpq)
  endif()

  _outrider_find_library(rdkafka librdkafka/rdkafka.h rdkafka)
  if(NOT TARGET Outrider::rdkafka)
    set(${missing} "Outrider::inbox needs librdkafka: install librdkafka-dev or librdkafka-devel, \
or add its prefix to CMAKE_PREFIX_PATH" PARENT_SCOPE)
  elseif(NOT TARGET Outrider::inbox)
    add_library(Outrider::inbox INTERFACE IMPORTED GLOBAL)
    target_link_libraries(Outrider::inbox INTERFACE Outrider::emit Outrider::rdkafka
                          $<$<PLATFORM_ID:Linux,FreeBSD>:-pthread>)
  endif()
endfunction()

# Defines Outrider::embedded for a library file that is named as its SONAME.
function(_outrider_add_embedded include_dir library)
  if(TARGET Outrider::embedded)
    return()
  endif()
  get_filename_component(library "${library}" ABSOLUTE)
  get_filename_component(soname "${library}" NAME)
  add_library(Outrider::embedded SHARED IMPORTED GLOBAL)
  set_target_properties(Outrider::embedded PROPERTIES IMPORTED_LOCATION "${library}"
                                                      IMPORTED_SONAME "${soname}")
  target_compile_features(Outrider::embedded INTERFACE cxx_std_17)
  target_include_directories(Outrider::embedded INTERFACE "${include_dir}")
  target_link_libraries(Outrider::embedded INTERFACE -pthread)
endfunction()

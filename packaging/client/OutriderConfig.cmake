# find_package(Outrider [COMPONENTS emit inbox embedded]): what applications compile against.
#
#   target_link_libraries(my_service PRIVATE Outrider::emit)    # needs libpq
#   target_link_libraries(my_service PRIVATE Outrider::inbox)   # needs librdkafka too
#   target_link_libraries(my_service PRIVATE Outrider::embedded)  # if that library is installed
get_filename_component(OUTRIDER_INCLUDE_DIR "${CMAKE_CURRENT_LIST_DIR}/../../../include" ABSOLUTE)
include("${CMAKE_CURRENT_LIST_DIR}/OutriderTargets.cmake")
_outrider_add_targets("${OUTRIDER_INCLUDE_DIR}" _outrider_missing)
include("${CMAKE_CURRENT_LIST_DIR}/OutriderEmbedded.cmake" OPTIONAL)

foreach(_outrider_part emit inbox embedded ${Outrider_FIND_COMPONENTS})
  if(TARGET Outrider::${_outrider_part})
    set(Outrider_${_outrider_part}_FOUND TRUE)
    continue()
  endif()
  set(Outrider_${_outrider_part}_FOUND FALSE)
  if(_outrider_part STREQUAL "emit" OR Outrider_FIND_REQUIRED_${_outrider_part})
    set(Outrider_FOUND FALSE)
    set(Outrider_NOT_FOUND_MESSAGE "${_outrider_missing}")
    if(_outrider_part STREQUAL "embedded")
      set(Outrider_NOT_FOUND_MESSAGE "this installation has only the client's headers: build and \
install Outrider with -DOUTRIDER_EMBEDDED_ONLY=ON, as docs/guides/embedding.md says")
    elseif(NOT _outrider_part MATCHES "^(emit|inbox)$")
      set(Outrider_NOT_FOUND_MESSAGE
          "there is no component ${_outrider_part}: use emit, inbox or embedded")
    endif()
  endif()
endforeach()
if(_outrider_missing AND NOT Outrider_FIND_QUIETLY AND NOT Outrider_FIND_COMPONENTS)
  message(STATUS "${_outrider_missing}")
endif()
unset(_outrider_missing)

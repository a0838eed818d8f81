# outrider_version(<source dir>) sets OUTRIDER_VERSION for the binary and the packages, and
# OUTRIDER_SOVERSION for the library.
#
# The release number is written once, in the chart, because Helm cannot read it from another file.
# A checkout appends its number of commits and its hash, as in 1.2.3+412.gabcdef0: dpkg and rpm sort
# that as the history does, and for semantic versioning it is 1.2.3. A source archive has the whole
# version in its file VERSION.
set(OUTRIDER_CHART ${CMAKE_CURRENT_LIST_DIR}/../deploy/helm/outrider/Chart.yaml)

function(outrider_git result directory)
  execute_process(COMMAND git -C ${directory} ${ARGN} OUTPUT_VARIABLE text ERROR_QUIET
                  OUTPUT_STRIP_TRAILING_WHITESPACE RESULT_VARIABLE failed)
  if(failed)
    set(text "")
  endif()
  set(${result} "${text}" PARENT_SCOPE)
endfunction()

function(outrider_version directory)
  if(EXISTS ${directory}/VERSION)
    file(STRINGS ${directory}/VERSION version LIMIT_COUNT 1)
  else()
    file(STRINGS ${OUTRIDER_CHART} line REGEX "^version: ")
    string(REPLACE "version: " "" version "${line}")
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${OUTRIDER_CHART})
    # Each commit and checkout adds a line there: then the version is asked for again.
    outrider_git(log ${directory} rev-parse --path-format=absolute --git-path logs/HEAD)
    if(log AND EXISTS ${log})
      set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${log})
    endif()
    outrider_git(hash ${directory} describe --always --dirty=.dirty --exclude "*")
    if(hash)
      outrider_git(commits ${directory} rev-list --count HEAD)
      string(APPEND version "+${commits}.g${hash}")
    endif()
  endif()
  set(OUTRIDER_VERSION "${version}" PARENT_SCOPE)
  # The API's structs may grow, so each minor release has a SONAME of its own.
  string(REGEX MATCH "^[0-9]+[.][0-9]+" minor_release "${version}")
  set(OUTRIDER_SOVERSION "${minor_release}" PARENT_SCOPE)
endfunction()

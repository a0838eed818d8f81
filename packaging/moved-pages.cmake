# Writes a redirect for each former page in moved-pages.txt, below ${MOVED_PAGES_FOLDER}/docs.
#
# cmake/packaging.cmake includes this file, and the site's build runs it as a script. A redirect is
# a Markdown page that keeps the former headings, so that a link with an anchor still finds its way.
cmake_policy(PUSH)
cmake_policy(VERSION 3.20)
set(moved_table ${CMAKE_CURRENT_LIST_DIR}/moved-pages.txt)
cmake_path(SET moved_manual NORMALIZE "${CMAKE_CURRENT_LIST_DIR}/../docs")
# The files from which the redirects are made.
set(MOVED_PAGES_INPUTS ${moved_table})

file(STRINGS ${moved_table} moved_lines REGEX "^[^#]")
foreach(line IN LISTS moved_lines)
  string(REGEX MATCH "^([^ ]+) ([^ ]+) ?(.*)$" matched "${line}")
  set(former "${CMAKE_MATCH_1}")
  set(present "${CMAKE_MATCH_2}")
  set(heading "${CMAKE_MATCH_3}")
  cmake_path(SET redirect NORMALIZE "${MOVED_PAGES_FOLDER}/docs/${former}")
  cmake_path(GET redirect PARENT_PATH folder)
  file(RELATIVE_PATH link "${folder}" "${MOVED_PAGES_FOLDER}/docs/${present}")

  if(heading STREQUAL "")
    file(WRITE ${redirect} "# This page has moved\n\nSee [docs/${present}](${link}).\n")
  elseif(heading STREQUAL "*")
    list(APPEND MOVED_PAGES_INPUTS ${moved_manual}/${present})
    file(STRINGS ${moved_manual}/${present} words REGEX "^##+ [A-Za-z]+$" ENCODING UTF-8)
    list(TRANSFORM words REPLACE "^#+ " "")
    foreach(word IN LISTS words)
      string(TOLOWER ${word} anchor)
      file(APPEND ${redirect} "\n## ${word}\n\nSee [docs/${present}](${link}#${anchor}).\n")
    endforeach()
  else()
    file(APPEND ${redirect} "\n## ${heading}\n\nSee [docs/${present}](${link}).\n")
  endif()
endforeach()
list(REMOVE_DUPLICATES MOVED_PAGES_INPUTS)
cmake_policy(POP)

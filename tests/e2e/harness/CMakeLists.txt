include(wrong_builds.cmake)

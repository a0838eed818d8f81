# A project of its own: cmake -S . -B build && cmake --build build
cmake_minimum_required(VERSION 3.16)
project(parcel_service LANGUAGES CXX)

if(OUTRIDER_URL)
  set(OUTRIDER_EMBEDDED ON)
  include(FetchContent)
  FetchContent_Declare(outrider GIT_REPOSITORY ${OUTRIDER_URL} GIT_TAG ${OUTRIDER_COMMIT})
  FetchContent_MakeAvailable(outrider)
else()
  find_package(Outrider REQUIRED COMPONENTS emit embedded)
endif()
find_package(PkgConfig REQUIRED)
pkg_check_modules(OTHERS REQUIRED IMPORTED_TARGET hiredis libmicrohttpd)

add_executable(parcel_service parcel_service.cc)
target_link_libraries(parcel_service PRIVATE Outrider::emit Outrider::embedded PkgConfig::OTHERS)

enable_testing()
add_executable(stream_handler_test stream_handler_test.cc)
target_link_libraries(stream_handler_test PRIVATE Outrider::embedded)
add_test(NAME stream_handler_test COMMAND stream_handler_test)

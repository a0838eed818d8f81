# A project of its own: cmake -S . -B build && cmake --build build
cmake_minimum_required(VERSION 3.16)
project(order_service LANGUAGES CXX)

if(OUTRIDER_URL)
  include(FetchContent)
  FetchContent_Declare(outrider GIT_REPOSITORY ${OUTRIDER_URL} GIT_TAG ${OUTRIDER_COMMIT})
  FetchContent_MakeAvailable(outrider)
else()
  find_package(Outrider REQUIRED COMPONENTS inbox)
endif()
find_package(Protobuf REQUIRED)
find_package(PkgConfig REQUIRED)
pkg_check_modules(PQXX REQUIRED IMPORTED_TARGET libpqxx)
if(PQXX_VERSION VERSION_GREATER_EQUAL 8)
  set(CMAKE_CXX_STANDARD 20)
endif()
# libpqxx 7.10 deprecates exec_params(), which is all that 6.4 has.
add_compile_options(-Wno-deprecated-declarations)

protobuf_generate_cpp(event_sources event_headers events.proto)
add_library(events STATIC ${event_sources} ${event_headers})
target_include_directories(events SYSTEM PUBLIC ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(events PUBLIC Outrider::emit PkgConfig::PQXX protobuf::libprotobuf-lite)

add_executable(order_service order_service.cc)
target_link_libraries(order_service PRIVATE events)

add_executable(mail_service mail_service.cc)
target_link_libraries(mail_service PRIVATE events Outrider::inbox)

add_executable(account_service account_service.cc)
target_link_libraries(account_service PRIVATE Outrider::inbox PkgConfig::PQXX)

add_executable(service_test service_test.cc)
target_link_libraries(service_test PRIVATE events)

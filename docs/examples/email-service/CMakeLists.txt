# A project of its own: cmake -S . -B build && cmake --build build
# Needs: outrider-dev (or CMAKE_PREFIX_PATH with an installed Outrider), libpqxx-dev
cmake_minimum_required(VERSION 3.16)
project(email_service LANGUAGES CXX)

find_package(Outrider REQUIRED COMPONENTS inbox)
find_package(PkgConfig REQUIRED)
pkg_check_modules(PQXX REQUIRED IMPORTED_TARGET libpqxx)

add_executable(email_service email_service.cc)
target_link_libraries(email_service PRIVATE Outrider::inbox)

add_executable(place_order place_order.cc)
target_compile_features(place_order PRIVATE cxx_std_17)
target_link_libraries(place_order PRIVATE PkgConfig::PQXX)

# What is installed, and the .deb that CPack makes of it (`./dev package`).
#
# Used by the root CMakeLists.txt, with the binary of that build, and by packaging/CMakeLists.txt,
# with a binary that is there already (OUTRIDER_PROGRAM, OUTRIDER_ROOT; OUTRIDER_BUNDLE is the folder
# with its libraries, SBOM and notices). Files below /etc and /usr/lib/systemd are for a package: a
# plain `cmake --install` leaves them out.
#
# OUTRIDER_LIBRARY is the file of Outrider::embedded, if there is one. For a package, it lies in the
# folder that packaging/library.py has made.
include(GNUInstallDirs)
if(NOT OUTRIDER_PROGRAM)
  # The root build.
  set(OUTRIDER_PROGRAM $<TARGET_FILE:outrider>)
endif()

set(doc ${CMAKE_INSTALL_DATADIR}/doc/outrider)
install(PROGRAMS ${OUTRIDER_PROGRAM} DESTINATION bin RENAME outrider COMPONENT program)
if(OUTRIDER_BUNDLE)
  if(EXISTS ${OUTRIDER_BUNDLE}/lib/outrider)
    install(DIRECTORY ${OUTRIDER_BUNDLE}/lib/outrider DESTINATION lib COMPONENT program)
  endif()
  install(FILES ${OUTRIDER_BUNDLE}/outrider.spdx.json ${OUTRIDER_BUNDLE}/THIRD-PARTY-NOTICES.txt
          DESTINATION ${doc} COMPONENT program)
endif()
install(DIRECTORY ${OUTRIDER_ROOT}/sql/ DESTINATION ${CMAKE_INSTALL_DATADIR}/outrider/sql
        COMPONENT program FILES_MATCHING PATTERN "*.sql")
install(DIRECTORY ${OUTRIDER_ROOT}/monitoring/ DESTINATION ${CMAKE_INSTALL_DATADIR}/outrider/monitoring
        COMPONENT program FILES_MATCHING PATTERN "outrider*.yaml" PATTERN "outrider.json")
# The manual is laid out as in the repository, so that its links and the paths in messages work.
install(DIRECTORY ${OUTRIDER_ROOT}/docs DESTINATION ${doc} COMPONENT program
        REGEX "/images/.*[.]py$|/__pycache__$|/examples/[^/]+/(node_modules|bin|build|target)$"
        EXCLUDE)
install(FILES ${OUTRIDER_ROOT}/README.md DESTINATION ${doc} COMPONENT program)
install(FILES ${OUTRIDER_ROOT}/LICENSE DESTINATION ${doc} COMPONENT program)
install(FILES ${OUTRIDER_ROOT}/packaging/debian/copyright DESTINATION ${doc} COMPONENT program)

# What the binary says about itself: the man page and the completion of bash.
install(CODE "set(OUTRIDER_RUN \"\${CMAKE_INSTALL_PREFIX}/bin/outrider\")" COMPONENT program)
install(CODE "set(OUTRIDER_DATA \"${CMAKE_INSTALL_DATADIR}\")" COMPONENT program)
install(CODE "set(OUTRIDER_CHANGELOG \"${OUTRIDER_ROOT}/docs/CHANGELOG.md\")" COMPONENT program)
install(SCRIPT ${OUTRIDER_ROOT}/packaging/install-generated.cmake COMPONENT program)

include(${OUTRIDER_ROOT}/packaging/client/install.cmake)
install(DIRECTORY ${OUTRIDER_ROOT}/docs/examples/order-service
                  ${OUTRIDER_ROOT}/docs/examples/parcel-service
        DESTINATION ${doc}-dev/examples COMPONENT dev)
install(FILES ${OUTRIDER_ROOT}/packaging/debian/copyright DESTINATION ${doc}-dev COMPONENT dev)

if(OUTRIDER_LIBRARY AND OUTRIDER_PACKAGE)
  # The library suits only the distribution that it was built on, so the portable formats lack it.
  set(OUTRIDER_ONLY_ON_REQUEST EXCLUDE_FROM_ALL)
  get_filename_component(library_folder ${OUTRIDER_LIBRARY} DIRECTORY)
  install(FILES ${library_folder}/outrider.spdx.json ${library_folder}/THIRD-PARTY-NOTICES.txt
          DESTINATION ${doc}-dev COMPONENT embedded EXCLUDE_FROM_ALL)
endif()
if(OUTRIDER_LIBRARY)
  include(${OUTRIDER_ROOT}/packaging/embedded/install.cmake)
endif()

if(NOT OUTRIDER_PACKAGE)
  set(outside EXCLUDE_FROM_ALL)
endif()
install(FILES ${OUTRIDER_ROOT}/packaging/systemd/outrider@.service
        DESTINATION /usr/lib/systemd/system COMPONENT service ${outside})
install(FILES ${OUTRIDER_ROOT}/packaging/example.yaml DESTINATION /etc/outrider COMPONENT service
        PERMISSIONS OWNER_READ OWNER_WRITE GROUP_READ WORLD_READ ${outside})

# Two packages: outrider with the first two components, and outrider-dev.
set(CPACK_GENERATOR DEB)
set(CPACK_PACKAGE_NAME outrider)
set(CPACK_PACKAGE_VERSION ${OUTRIDER_VERSION})
set(CPACK_PACKAGE_CONTACT "The Outrider maintainers <maintainers@outrider.invalid>")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_SET_DESTDIR ON)
set(CPACK_COMPONENTS_ALL program service dev)
set(CPACK_COMPONENT_PROGRAM_GROUP relay)
set(CPACK_COMPONENT_SERVICE_GROUP relay)
set(CPACK_COMPONENT_DEV_GROUP dev)
set(CPACK_COMPONENTS_GROUPING ONE_PER_GROUP)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_PRIORITY optional)
set(CPACK_DEBIAN_COMPRESSION_TYPE gzip)
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)

set(CPACK_DEBIAN_RELAY_PACKAGE_NAME outrider)
set(CPACK_DEBIAN_RELAY_PACKAGE_SECTION database)
set(CPACK_DEBIAN_RELAY_DESCRIPTION "relay of a PostgreSQL outbox table to Kafka, other brokers or webhooks
Outrider reads PostgreSQL's write-ahead log through a logical replication slot
and sends each committed row of an outbox table to Kafka, RabbitMQ, NATS,
Amazon SQS or a webhook, in commit order for each key, at least once or, to
Kafka, exactly once.
A systemd unit runs one relay for each configuration in /etc/outrider.")
if(OUTRIDER_BUNDLE_KIND STREQUAL "portable")
  # Said here, since the machine that packs need not have dpkg.
  cmake_host_system_information(RESULT processor QUERY OS_PLATFORM)
  string(REPLACE x86_64 amd64 processor ${processor})
  string(REPLACE aarch64 arm64 CPACK_DEBIAN_RELAY_PACKAGE_ARCHITECTURE ${processor})
  set(CPACK_DEBIAN_RELAY_PACKAGE_DEPENDS "adduser, libc6 (>= 2.28)")
else()
  set(CPACK_DEBIAN_RELAY_PACKAGE_SHLIBDEPS ON)
  set(CPACK_DEBIAN_RELAY_PACKAGE_DEPENDS "adduser")
endif()
set(CPACK_DEBIAN_RELAY_PACKAGE_RECOMMENDS "ca-certificates")
set(CPACK_DEBIAN_RELAY_PACKAGE_SUGGESTS "postgresql-client, prometheus")
foreach(script conffiles postinst prerm postrm)
  list(APPEND CPACK_DEBIAN_RELAY_PACKAGE_CONTROL_EXTRA ${OUTRIDER_ROOT}/packaging/debian/${script})
endforeach()

set(CPACK_DEBIAN_DEV_PACKAGE_NAME outrider-dev)
set(CPACK_DEBIAN_DEV_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEV_DESCRIPTION "headers for services that write or consume outbox events
An event in the transaction of a libpq connection, and a consumer of Kafka in
which each event has its effect in PostgreSQL exactly once. These are C++17
headers, with samples. The relay itself does not need this package.")
set(CPACK_DEBIAN_DEV_PACKAGE_DEPENDS "libpq-dev, librdkafka-dev")
if(OUTRIDER_LIBRARY AND OUTRIDER_PACKAGE)
  list(APPEND CPACK_COMPONENTS_ALL embedded)
  set(CPACK_COMPONENT_EMBEDDED_GROUP dev)
  string(APPEND CPACK_DEBIAN_DEV_DESCRIPTION "
It also has the relay as a library, which needs the recommended packages.")
  # As dependencies they would keep the headers from every other release of the distribution.
  file(STRINGS ${library_folder}/needed-packages CPACK_DEBIAN_DEV_PACKAGE_RECOMMENDS)
else()
  set(CPACK_DEBIAN_DEV_PACKAGE_ARCHITECTURE all)
endif()
include(CPack)

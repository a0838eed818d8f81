# The relay built wrong on purpose, each time in one way that would lose or repeat events.
#
# Included by CMakeLists.txt it makes the targets outrider_<name>, none of them part of `all`; as a
# script (cmake -P, from the top of the sources) it only checks that every change still applies.
# prove_wrong_builds.py runs what has to catch each of them.
include(${CMAKE_CURRENT_LIST_DIR}/../../support/cpp/mutant.cmake)

if(NOT CMAKE_SCRIPT_MODE_FILE)
  add_custom_target(wrong_builds)
endif()

# outrider_wrong_build(<name> <file> <from> <to> [<from> <to>]...)
function(outrider_wrong_build name file)
  set(source ${CMAKE_SOURCE_DIR}/${file})
  file(READ ${source} text)
  set(at 2)
  while(at LESS ARGC)
    math(EXPR next "${at} + 1")
    outrider_replace(text "wrong build ${name}" ${file} "${ARGV${at}}" "${ARGV${next}}")
    math(EXPR at "${at} + 2")
  endwhile()
  if(CMAKE_SCRIPT_MODE_FILE)
    math(EXPR changes "(${ARGC} - 2) / 2")
    message(STATUS "${name}: changes of ${file} that apply: ${changes}")
    return()
  endif()
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${source})
  get_filename_component(base ${file} NAME)
  set(changed ${CMAKE_CURRENT_BINARY_DIR}/wrong_builds/${name}/${base})
  outrider_write(${changed} "${text}")
  # The module is compiled again with the changed file, so the linker takes nothing of its
  # library.
  string(REGEX REPLACE "^src/(core/|sinks/)?([a-z]+)/.*" "\\2" module ${file})
  add_executable(outrider_${name} EXCLUDE_FROM_ALL)
  outrider_recompile(outrider_${name} ${module})
  get_target_property(sources outrider_${name} SOURCES)
  list(REMOVE_ITEM sources ${source})
  set_property(TARGET outrider_${name} PROPERTY SOURCES ${sources} ${changed})
  target_link_libraries(outrider_${name} PRIVATE outrider_app)
  add_dependencies(wrong_builds outrider_${name})
endfunction()

# Delivered is what librdkafka has in its queue.
outrider_wrong_build(confirms_on_produce src/sinks/kafka/producer_sink.cc
  "std::uint64_t sequence_of("
  "std::deque<std::uint64_t> settled_early;\n\nstd::uint64_t sequence_of("
  "  ++reporting_.open;\n"
  "  ++reporting_.open;\n  if (!client_.exactly_once()) settled_early.push_back(sequence);\n"
  "  if (const auto sequence = client_.transactions().take_finished()) {\n"
  "  if (!settled_early.empty()) {
    report = Delivered{settled_early.front()};
    settled_early.pop_front();
    return true;
  }
  if (const auto sequence = client_.transactions().take_finished()) {\n"
  "    report = Delivered{sequence_of(message), place};\n  }\n  return true;"
  "    return false;\n  }\n  return true;"
  "  reporting_ = {};"
  "  reporting_ = {};\n  settled_early.clear();")

# The records' transaction is committed first, then the position in a transaction of its own, at
# most once a second.
outrider_wrong_build(position_outside_the_transaction src/sinks/kafka/transactions/transactions.cc
  "          point_ = plan_.point();\n          break;"
  "          point_ = plan_.point();
          ending_at_ = now;
          phase_ = Phase::flushing;
          return std::nullopt;"
  "  sequences_.clear();\n  committed_ = point_;"
  "  if (sequences_.empty()) {
    committed_ = point_;
  } else {
    reserve(point_.lsn);
  }
  sequences_.clear();"
  "  if (phase_ == Phase::idle) return true;"
  "  if (phase_ == Phase::idle) return !reserve_due(now);")

# The server is told what is flushed, whether that is written down in Kafka or not.
outrider_wrong_build(slot_past_the_position src/core/relay/stream_handshake.cc
  "std::min(tracker_.flushed_lsn(), ports_.checkpoints.durable())" "tracker_.flushed_lsn()")

# Several requests are under way, and one that fails does not stop those behind it.
outrider_wrong_build(no_gapless_guarantee src/sinks/kafka/client/producer_config.cc
  "{\"enable.idempotence\", \"true\"},\n    {\"acks\", \"all\"}"
  "{\"enable.idempotence\", \"false\"},\n    {\"acks\", \"all\"}"
  "{\"enable.gapless.guarantee\", \"true\"},\n    {\"message.timeout.ms\", \"0\"}"
  "{\"enable.gapless.guarantee\", \"false\"},\n    {\"message.timeout.ms\", \"0\"}")

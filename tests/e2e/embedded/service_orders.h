// What a test can have scripted_service do with its relay. An order and its answer are one line.
#pragma once

#include <chrono>
#include <fstream>
#include <sstream>
#include <string>

#include "outrider/embedded.h"

namespace scripted {

inline std::string text_of(const std::string& file) {
  std::ostringstream text;
  text << std::ifstream(file).rdbuf();
  return text.str();
}

inline std::string health(const outrider::RelayStatus& status) {
  std::ostringstream line;
  line << "alive=" << status.alive << " ready=" << status.ready << " active=" << status.active
       << " paused=" << status.paused << " failed=" << status.failed
       << " missing=" << status.events_may_be_missing << " gaps=" << status.gaps
       << " letters=" << status.dead_letters << " waiting=" << status.waiting_events
       << " lag_ms=" << status.lag.count() << " | " << status.reason;
  return line.str();
}

inline std::string reloaded(const outrider::ReloadResult& result) {
  std::string line = result.is_complete ? "complete" : "incomplete";
  for (const std::string& note : result.notes) line += " | " + note;
  return line;
}

/// Pages of one letter each, so that the paging is tested too.
inline std::string letters(outrider::EmbeddedRelay& relay) {
  std::string line;
  for (std::optional<std::int64_t> after = 0; after;) {
    const outrider::LetterPage page = relay.dead_letters({}, *after, 1);
    for (const outrider::RelayLetter& letter : page.letters) {
      const bool is_recent =
          letter.failed_at > std::chrono::system_clock::now() - std::chrono::hours(1);
      line += letter.event_id + "," + letter.code + (is_recent ? " " : ",undated ");
    }
    after = page.next;
  }
  return line;
}

/// "retry" and "discard" take an event's id, "all", or nothing.
inline std::string obey(outrider::EmbeddedRelay& relay, const std::string& order,
                        const std::string& config_file) try {
  std::istringstream words(order);
  std::string verb;
  std::string word;
  words >> verb >> word;
  outrider::LetterSelection which;
  which.all = word == "all";
  if (!which.all && !word.empty()) which.event_ids = {word};
  if (verb == "health") return health(relay.status());
  if (verb == "reload") {
    return reloaded(word == "text" ? relay.reload(text_of(config_file)) : relay.reload());
  }
  if (verb == "list") return letters(relay);
  if (verb == "retry") {
    const outrider::RetriedLetters retried = relay.retry_dead_letters(which);
    return "delivered=" + std::to_string(retried.delivered) +
           " refused=" + std::to_string(retried.refused);
  }
  if (verb == "discard") return "discarded=" + std::to_string(relay.discard_dead_letters(which));
  if (verb == "next") {
    if (relay.next(std::chrono::milliseconds(std::stoi(word)))) return "a batch";
    return relay.has_ended() ? "ended" : "timed out";
  }
  using outrider::PauseScope;
  if (verb == "pause")
    relay.pause(which.all ? PauseScope::all_instances : PauseScope::this_instance);
  if (verb == "resume") relay.resume();
  return "ok";
} catch (const outrider::RelayError& error) {
  const std::string text = error.what();
  return "error " + std::to_string(error.exit_code()) + ": " + text.substr(0, text.find('\n'));
}

}  // namespace scripted

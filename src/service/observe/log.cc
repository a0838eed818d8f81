#include "service/observe/log.h"

#include <poll.h>
#include <spdlog/details/null_mutex.h>
#include <spdlog/logger.h>
#include <spdlog/sinks/base_sink.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <charconv>
#include <chrono>
#include <cmath>
#include <cstdio>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/json.h"
#include "base/timestamp_text.h"
#include "service/observe/text_escape.h"

namespace outrider {
namespace {

/// How long an error, which may be the last words of the process, waits for a full pipe. Paid once:
/// after a dropped line nothing waits until a line has passed again.
constexpr int kErrorWaitMaxMs = 100;

template <typename Number>
std::string digits_of(Number number) {
  std::array<char, 40> buffer{};
  auto [end, error] = std::to_chars(buffer.data(), buffer.data() + buffer.size(), number);
  return error == std::errc() ? std::string(buffer.data(), end) : std::string("?");
}

spdlog::level::level_enum to_spdlog(LogLevel level) {
  switch (level) {
    case LogLevel::debug:
      return spdlog::level::debug;
    case LogLevel::info:
      return spdlog::level::info;
    case LogLevel::warn:
      return spdlog::level::warn;
    case LogLevel::error:
      return spdlog::level::err;
  }
  return spdlog::level::info;
}

/// "2026-11-30T19:01:02.123Z".
std::string utc_now() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return rfc3339_text(std::chrono::floor<std::chrono::milliseconds>(now).count()).value_or("");
}

/// A value that stands bare in a text line is printable ASCII without the characters of the form.
bool needs_quotes(std::string_view value) {
  if (value.empty() || value.size() > kLogValueBytesMax) {
    return true;
  }
  for (char byte : value) {
    if (byte <= ' ' || byte > '~' || byte == '"' || byte == '=' || byte == '\\') {
      return true;
    }
  }
  return false;
}

void append_quoted(std::string& out, std::string_view value) {
  out += '"';
  append_escaped(out, value, EscapeStyle::quoted, kLogValueBytesMax);
  out += '"';
}

using Fields = std::span<const LogField>;

void append_text_fields(std::string& line, Fields fields) {
  for (const LogField& field : fields) {
    if (field.text.empty()) continue;
    line += ' ';
    line += field.name;
    line += '=';
    if (needs_quotes(field.text)) {
      append_quoted(line, field.text);
    } else {
      line += field.text;
    }
  }
}

std::string quoted_value(std::string_view value) {
  std::string out;
  append_quoted(out, value);
  return out;
}

void append_json_fields(JsonWriter& json, Fields fields) {
  for (const LogField& field : fields) {
    if (field.text.empty()) continue;
    json.name(field.name).raw(field.is_number ? field.text : quoted_value(field.text));
  }
}

std::string text_line(LogLevel level, std::string_view message, Fields fields, Fields more) {
  constexpr std::size_t kLevelWidth = 5;
  std::string line = utc_now();
  line += ' ';
  line += to_string(level);
  line.append(kLevelWidth - to_string(level).size() + 1, ' ');
  append_escaped(line, message, EscapeStyle::plain, kLogValueBytesMax);
  append_text_fields(line, fields);
  append_text_fields(line, more);
  line += '\n';
  return line;
}

std::string json_line(LogLevel level, std::string_view message, Fields fields, Fields more) {
  JsonWriter json;
  json.open_object().name("time").text(utc_now()).name("level").text(to_string(level));
  json.name("message").raw(quoted_value(message));
  append_json_fields(json, fields);
  append_json_fields(json, more);
  return json.close_object().json() + '\n';
}

/// Writes finished lines to a descriptor that may have a slow or dead reader.
class LineSink final : public spdlog::sinks::base_sink<spdlog::details::null_mutex> {
 public:
  explicit LineSink(int fd) : fd_(fd) {}

  std::uint64_t dropped() const { return dropped_; }

 private:
  void sink_it_(const spdlog::details::log_msg& message) override {
    const int wait_ms = message.level >= spdlog::level::err && dropped_ == 0 ? kErrorWaitMaxMs : 0;
    dropped_ =
        write_line({message.payload.data(), message.payload.size()}, wait_ms) ? 0 : dropped_ + 1;
  }
  void flush_() override {}

  bool writable(int wait_ms) const {
    pollfd poll_fd{fd_, POLLOUT, 0};
    // Interrupted counts as full: the signals of the relay do not interrupt (they are blocked).
    return poll(&poll_fd, 1, wait_ms) == 1;
  }

  /// Anything else than a full or closed reader has no better place to be reported than here.
  bool write_line(std::string_view line, int wait_ms) const {
    if (!writable(wait_ms)) {
      return false;
    }
    while (!line.empty()) {
      const ssize_t written = write(fd_, line.data(), line.size());
      if (written >= 0) {
        line.remove_prefix(static_cast<std::size_t>(written));
      } else if (errno != EINTR && !(errno == EAGAIN && writable(kErrorWaitMaxMs))) {
        return false;
      }
    }
    return true;
  }

  int fd_;
  std::uint64_t dropped_ = 0;
};

}  // namespace

std::string_view to_string(LogLevel level) {
  switch (level) {
    case LogLevel::debug:
      return "debug";
    case LogLevel::info:
      return "info";
    case LogLevel::warn:
      return "warn";
    case LogLevel::error:
      return "error";
  }
  return "info";
}

std::optional<LogLevel> parse_log_level(std::string_view word) {
  for (LogLevel level : {LogLevel::debug, LogLevel::info, LogLevel::warn, LogLevel::error}) {
    if (word == to_string(level)) {
      return level;
    }
  }
  return std::nullopt;
}

LogField::LogField(std::string_view field_name, std::int64_t number)
    : name(field_name), text(digits_of(number)), is_number(true) {}
LogField::LogField(std::string_view field_name, std::uint64_t number)
    : name(field_name), text(digits_of(number)), is_number(true) {}
LogField::LogField(std::string_view field_name, int number)
    : name(field_name), text(digits_of(number)), is_number(true) {}
LogField::LogField(std::string_view field_name, std::uint32_t number)
    : name(field_name), text(digits_of(number)), is_number(true) {}
// JSON has no infinity and no NaN: those become text.
LogField::LogField(std::string_view field_name, double number)
    : name(field_name), text(digits_of(number)), is_number(std::isfinite(number)) {}
LogField::LogField(std::string_view field_name, std::chrono::milliseconds duration)
    : name(field_name), text(digits_of(duration.count())), is_number(true) {}

struct Log::Sink {
  struct Limited {
    MonoTime open_at;
    std::uint64_t suppressed = 0;
  };

  Sink(const LogConfig& config, int fd)
      : format(config.format), lines(std::make_shared<LineSink>(fd)), logger("outrider", lines) {
    logger.set_level(to_spdlog(config.level));
  }

  void write(LogLevel level, std::string_view message, Fields fields, std::vector<LogField> more) {
    if (lines->dropped() > 0) {
      more.emplace_back("dropped", lines->dropped());
    }
    const std::string line = format == LogFormat::json ? json_line(level, message, fields, more)
                                                       : text_line(level, message, fields, more);
    if (listener) {
      more.insert(more.begin(), fields.begin(), fields.end());
      return listener(level, message, more, std::string_view(line).substr(0, line.size() - 1));
    }
    logger.log(to_spdlog(level), spdlog::string_view_t(line.data(), line.size()));
  }

  /// The state of `key`; of the shared one when there is no room.
  Limited& limited_of(std::string_view key, MonoTime now) {
    std::string name(key);
    if (auto found = limited.find(name); found != limited.end()) {
      return found->second;
    }
    if (limited.size() >= kLimitedKeysMax) {
      std::erase_if(limited, [&](const auto& entry) {
        if (entry.second.open_at > now) {
          return false;
        }
        shared.suppressed += entry.second.suppressed;
        return true;
      });
    }
    if (limited.size() >= kLimitedKeysMax) {
      return shared;
    }
    return limited.emplace(std::move(name), Limited{now, 0}).first->second;
  }

  LogFormat format;
  std::shared_ptr<LineSink> lines;
  spdlog::logger logger;
  Listener listener;
  std::unordered_map<std::string, Limited> limited;
  Limited shared;
};

Log::Log(const LogConfig& config) : Log(config, STDERR_FILENO) {}

Log::Log(const LogConfig& config, int fd) : sink_(std::make_unique<Sink>(config, fd)) {}

Log::Log(const LogConfig& config, Listener listener) : Log(config) {
  sink_->listener = std::move(listener);
}

Log::~Log() = default;

void Log::write(LogLevel level, std::string_view message, std::initializer_list<LogField> fields) {
  write(level, message, std::span<const LogField>(fields.begin(), fields.size()));
}

void Log::write(LogLevel level, std::string_view message, std::span<const LogField> fields) {
  if (enabled(level)) {
    sink_->write(level, message, fields, {});
  }
}

void Log::write_limited(LogLevel level, std::string_view key, Now now,
                        std::chrono::milliseconds interval, std::string_view message,
                        const std::vector<LogField>& fields) {
  if (!enabled(level)) {
    return;
  }
  Sink::Limited& limited = sink_->limited_of(key, now.mono);
  if (now.mono < limited.open_at) {
    ++limited.suppressed;
    return;
  }
  std::vector<LogField> more;
  if (limited.suppressed > 0) {
    more.emplace_back("suppressed", limited.suppressed);
  }
  limited = Sink::Limited{now.mono + interval, 0};
  sink_->write(level, message, fields, std::move(more));
}

void Log::set_level(LogLevel level) { sink_->logger.set_level(to_spdlog(level)); }

LogLevel Log::level() const {
  for (LogLevel level : {LogLevel::debug, LogLevel::info, LogLevel::warn}) {
    if (enabled(level)) {
      return level;
    }
  }
  return LogLevel::error;
}

bool Log::enabled(LogLevel level) const { return sink_->logger.should_log(to_spdlog(level)); }

}  // namespace outrider

#include "postgres/dead_letters/parked_key_reader.h"

#include <fmt/format.h>

#include "base/hex.h"
#include "postgres/client/sql_text.h"

namespace outrider {

ParkedKeyReader::ParkedKeyReader(EventLoop& loop, const PipelineConfig& config,
                                 const DsnProvider& source, const DsnProvider& letters)
    : slot_(config.source.slot),
      by_topic_(config.sink() == SinkKind::kafka),
      source_(loop, SideConnection::Purpose::dead_letters, config.source, source),
      letters_(loop, SideConnection::Purpose::dead_letters, config.source, letters) {}

Result<> ParkedKeyReader::drive(Now now) {
  if (is_done_) return {};
  SideConnection& runner = system_id_ ? letters_ : source_;
  Result<> asked = system_id_ ? ask_for_keys(now) : ask_for_server(now);
  if (asked || asked.error().kind != ErrorKind::transient) return asked;
  runner.note_failure(std::move(asked).error(), now);
  return {};
}

// Several servers may share one dead-letter table, and one name of a slot.
Result<> ParkedKeyReader::ask_for_server(Now now) {
  OUTRIDER_TRY(source_.drive(now));
  if (system_id_) source_.close();
  if (!source_.idle()) return {};
  const auto take = [this](const Answer& answer, Now) -> Result<> {
    system_id_ = answer.error ? std::string() : answer.rows.text(0, "system_identifier");
    return {};
  };
  return source_.send("SELECT system_identifier FROM pg_catalog.pg_control_system()", now, take);
}

Result<> ParkedKeyReader::ask_for_keys(Now now) {
  OUTRIDER_TRY(letters_.drive(now));
  if (is_done_) letters_.close();
  if (!letters_.idle()) return {};
  const auto take = [this](const Answer& answer, Now) -> Result<> {
    constexpr std::string_view kUndefinedTable = "42P01";
    if (answer.error) {
      Error error = classify_server_error("the parked keys cannot be read", *answer.error);
      if (error.code != kUndefinedTable) return fail(std::move(error));
    }
    for (std::size_t row = 0; row < answer.rows.rows.size(); ++row) {
      lanes_.emplace(answer.rows.text(row, "key"), by_topic_ ? answer.rows.text(row, "topic") : "");
    }
    is_done_ = true;
    return {};
  };
  const std::string sql = fmt::format(
      R"(SELECT DISTINCT pg_catalog.encode(parked_key, 'hex') AS key,
  pg_catalog.encode(topic, 'hex') AS topic
FROM outrider.dead_letters
WHERE slot = {} AND parked_key IS NOT NULL{})",
      quote_literal(slot_),
      system_id_->empty() ? "" : " AND system_id = " + quote_literal(*system_id_));
  return letters_.send(sql, now, take);
}

std::optional<MonoTime> ParkedKeyReader::deadline() const {
  if (is_done_) return std::nullopt;
  return system_id_ ? letters_.deadline() : source_.deadline();
}

bool ParkedKeyReader::is_parked(std::string_view key, std::string_view topic) const {
  if (lanes_.empty()) return false;
  const std::string name = to_hex(key);
  return lanes_.contains({name, ""}) || lanes_.contains({name, to_hex(topic)});
}

}  // namespace outrider

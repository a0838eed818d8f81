#include "postgres/catalog/slot_notice.h"

#include <fmt/core.h>

#include <array>
#include <vector>

#include "base/murmur2.h"
#include "base/parse_number.h"
#include "base/text.h"
#include "core/route/event_filter.h"

namespace outrider {
namespace {

/// A lock's first key is one of these plus the pid, and its second key is a word of the notice.
constexpr std::array<std::int64_t, 3> kNoticeKeys = {0x4F00'0000, 0x5000'0000, 0x5100'0000};

}  // namespace

std::uint32_t selection_digest(const OutboxConfig& outbox) {
  return filter_digest(outbox) ^
         murmur2(join(outbox.tables, ",") + ';' + join(outbox.exclude_tables, ","));
}

std::string post_notice_sql(const std::optional<SlotNotice>& notice, int walsender_pid) {
  // The session also holds the locks that announce its pipeline's profile.
  std::string sql = fmt::format(
      R"(SELECT pg_catalog.pg_advisory_unlock_shared(classid::int, objid::int)
FROM pg_catalog.pg_locks
WHERE locktype = 'advisory' AND pid = pg_catalog.pg_backend_pid()
  AND classid::bigint - {} IN ({}, {}, {}))",
      walsender_pid, kNoticeKeys[0], kNoticeKeys[1], kNoticeKeys[2]);
  if (!notice) return sql;
  const std::uint64_t since = notice->since.to_wire();
  const std::array<std::uint64_t, 3> words = {since >> 32U, since, notice->selection};
  for (std::size_t i = 0; i < words.size(); ++i) {
    sql += fmt::format("; SELECT pg_catalog.pg_try_advisory_lock_shared({}, '{}')",
                       kNoticeKeys[i] + walsender_pid, static_cast<std::int32_t>(words[i]));
  }
  return sql;
}

std::string read_notice_sql() {
  return fmt::format(
      R"((SELECT pg_catalog.string_agg(objid::text, ' ' ORDER BY classid)
 FROM (
   SELECT DISTINCT classid, objid
   FROM pg_catalog.pg_locks
   WHERE locktype = 'advisory'
     AND objsubid = 2
     AND classid::bigint - s.active_pid IN ({first_key}, {second_key}, {third_key})) l))",
      fmt::arg("first_key", kNoticeKeys[0]), fmt::arg("second_key", kNoticeKeys[1]),
      fmt::arg("third_key", kNoticeKeys[2]));
}

std::optional<SlotNotice> take_notice(std::string_view text) {
  std::vector<std::uint32_t> words;
  for (const std::string_view word : split_at(text, ' ')) {
    words.push_back(parse_number<std::uint32_t>(word).value_or(0));
  }
  if (words.size() != kNoticeKeys.size()) return std::nullopt;
  return SlotNotice{Lsn::from_wire(std::uint64_t{words[0]} << 32U | words[1]), words[2]};
}

}  // namespace outrider

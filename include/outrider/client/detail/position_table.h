// PositionTable: the inbox's statements on outrider.inbox_positions and inbox_gaps (sql/inbox.sql).
//
// Each runs in the caller's transaction. Thread: the session's. Errors are the session's
// exceptions.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "outrider/client/detail/kafka.h"
#include "outrider/client/detail/literals.h"
#include "outrider/client/detail/session.h"
#include "outrider/client/detail/start_rule.h"

namespace outrider::client_detail {

using Positions = std::map<TopicPartition, Position>;

class PositionTable {
 public:
  PositionTable(Session& session, std::string consumer, std::string group)
      : session_(session), consumer_(std::move(consumer)), group_(std::move(group)) {}

  Positions read() {
    constexpr const char* kSql = R"sql(
      SELECT topic, partition, next_offset, last_offset, last_timestamp_ms, encode(last_id, 'hex')
      FROM outrider.inbox_positions
      WHERE consumer = $1 AND kafka_group = $2)sql";
    Positions all;
    for (const auto& row : session_.query(kSql, {consumer_, group_})) {
      Position& position = all[{*row[0], std::stoi(*row[1])}];
      position.next = std::stoll(*row[2]);
      if (!row[3] || !row[4] || !row[5]) continue;
      position.last = Landmark{std::stoll(*row[3]), std::stoll(*row[4]), *from_hex(row[5])};
    }
    return all;
  }

  void write(const Positions& positions) {
    // A process that freezes here must not keep the rows from the partitions' next owner.
    constexpr const char* kSql = R"sql(
      INSERT INTO outrider.inbox_positions
      SELECT $1, $2, given.*
      FROM unnest($3::text[], $4::integer[], $5::bigint[], $6::bigint[], $7::bigint[], $8::bytea[])
        AS given,
        pg_catalog.set_config('idle_in_transaction_session_timeout', '10s', true)
      ON CONFLICT (consumer, kafka_group, topic, partition) DO UPDATE
      SET next_offset = excluded.next_offset, last_offset = excluded.last_offset,
          last_timestamp_ms = excluded.last_timestamp_ms, last_id = excluded.last_id)sql";
    if (positions.empty()) return;
    ArrayLiteral topics;
    ArrayLiteral partitions;
    ArrayLiteral offsets;
    ArrayLiteral last_offsets;
    ArrayLiteral last_times;
    ArrayLiteral last_ids;
    for (const auto& [place, position] : positions) {
      const std::optional<Landmark>& last = position.last;
      topics.add(place.first);
      partitions.add(std::to_string(place.second));
      offsets.add(std::to_string(position.next));
      last_offsets.add(last ? std::to_string(last->offset) : SqlValue());
      last_times.add(last ? std::to_string(last->timestamp_ms) : SqlValue());
      last_ids.add_bytes(last ? last->id : SqlValue());
    }
    session_.query(kSql, {consumer_, group_, topics.text(), partitions.text(), offsets.text(),
                          last_offsets.text(), last_times.text(), last_ids.text()});
  }

  void open_gap(const TopicPartition& place, const Gap& gap) {
    // A producer may give a record a time that PostgreSQL cannot hold.
    constexpr const char* kSql = R"sql(
      INSERT INTO outrider.inbox_gaps
        (consumer, topic, partition, first_offset, last_offset, last_record_at)
      VALUES ($1, $2, $3, $4, $5,
              to_timestamp(CASE WHEN $6::bigint BETWEEN 0 AND 1e14 THEN $6::bigint / 1e3 END)))sql";
    session_.query(
        kSql, {consumer_, place.first, std::to_string(place.second), std::to_string(gap.from.next),
               gap.last_offset ? std::to_string(*gap.last_offset) : SqlValue(),
               std::to_string(gap.from.last ? gap.from.last->timestamp_ms : -1)});
  }

  std::int64_t count_open_gaps() {
    constexpr const char* kSql =
        "SELECT count(*) FROM outrider.inbox_gaps WHERE consumer = $1 AND accepted_at IS NULL";
    return std::stoll(*session_.query(kSql, {consumer_})[0][0]);
  }

 private:
  Session& session_;
  std::string consumer_;
  std::string group_;
};

}  // namespace outrider::client_detail

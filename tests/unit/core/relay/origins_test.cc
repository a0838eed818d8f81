#include "core/relay/origins.h"

#include <gtest/gtest.h>

#include <functional>
#include <set>

namespace outrider {
namespace {

class NamedSource final : public ChangeSource {
 public:
  SlotIdentity slot{"1", "app", "slot", 1};
  std::string in_table;
  std::string run = "monday";

  std::string table_row() const override { return in_table; }
  std::string_view server_run() const override { return run; }
  const SlotIdentity& identity() const override { return slot; }

  Result<> drive(Now) override { return {}; }
  std::optional<MonoTime> deadline() const override { return std::nullopt; }
  void open(std::optional<Lsn>, Now) override {}
  Result<bool> next(Change&, Now) override { return false; }
  bool has_buffered() const override { return false; }
  void set_reading(bool) override {}
  Result<> send_status(const StandbyStatus&, Now) override { return {}; }
  void finish() override {}
  void close() override {}
  SourceState state() const override { return SourceState::streaming; }
  SourceTraits traits() const override { return {}; }
};

struct OriginCase {
  NamedSource source;
  OpenTransaction transaction;
  RowPlace place{Lsn::from_wire(200), 0};
  Relation relation{1, {"public", "outbox"}, {{"payload", kTextOid}}};
  ColumnValue value{ColumnValue::State::text, ""};
  std::optional<LogicalMessage> message;
};
using OriginEdit = std::function<void(OriginCase&)>;
using OriginParts = std::vector<std::string>;

OriginParts parts_of(const RecordOrigin& origin) {
  OriginParts parts;
  origin.describe([&parts](std::string_view part) { parts.emplace_back(part); });
  return parts;
}

/// Each of `others` makes a row of its own, and `replay` the same one.
void expect_origins(const OriginEdit& kind, const std::vector<OriginEdit>& others,
                    const OriginEdit& replay) {
  const auto origin_after = [&kind](const OriginEdit& edit) {
    OriginCase row;
    kind(row);
    edit(row);
    PendingChange pending;
    pending.change = Insert{&row.relation, nullptr, {&row.value, 1}};
    if (row.message) pending.change = *row.message;
    return parts_of(RowOrigin(row.source, row.transaction, pending, row.place));
  };
  std::set<OriginParts> seen{origin_after([](OriginCase&) {})};
  EXPECT_TRUE(seen.contains(origin_after(replay)));
  for (const OriginEdit& edit : others) {
    EXPECT_TRUE(seen.insert(origin_after(edit)).second) << "edit " << &edit - others.data();
  }
}

void commit_later(OriginCase& row) {
  row.transaction.context.commit_time += std::chrono::microseconds(1);
}

TEST(RowOrigin, OfTheWalSurvivesAFailoverAndNoOtherHistoryHasIt) {
  expect_origins([](OriginCase&) {},
                 {[](OriginCase& row) { row.place.index = 1; },
                  [](OriginCase& row) { row.place.commit_lsn = Lsn::from_wire(300); }, commit_later,
                  [](OriginCase& row) { row.source.slot.system_id = "2"; },
                  [](OriginCase& row) { row.source.slot.database = "shop"; },
                  [](OriginCase& row) { row.source.slot.slot = "other"; },
                  [](OriginCase& row) { row.relation.name.table = "events"; },
                  [](OriginCase& row) { row.value.text = "x"; },
                  [](OriginCase& row) { row.value.state = ColumnValue::State::null; }},
                 [](OriginCase& row) {
                   row.source.slot.timeline = 2;
                   row.source.run = "tuesday";
                   row.relation.layout_id = 2;
                 });
}

TEST(RowOrigin, OfALoneMessageNamesTheServersRunInPlaceOfATime) {
  expect_origins(
      [](OriginCase& row) {
        row.transaction.lone = OpenTransaction::Lone::begun;
        row.message = LogicalMessage{false, Lsn::from_wire(201), "events", "ping"};
      },
      {[](OriginCase& row) { row.place.commit_lsn = Lsn::from_wire(300); },
       [](OriginCase& row) { row.source.run = "tuesday"; },
       [](OriginCase& row) { row.source.slot.timeline = 2; },
       [](OriginCase& row) { row.message->content = "pong"; }},
      commit_later);
}

TEST(RowOrigin, OfATablesRowIgnoresItsMadeUpPosition) {
  expect_origins([](OriginCase& row) { row.source.in_table = "(0,1)"; },
                 {[](OriginCase& row) { row.source.in_table = "(0,2)"; },
                  [](OriginCase& row) { row.source.in_table.clear(); },
                  [](OriginCase& row) { row.value.text = "x"; }},
                 [](OriginCase& row) {
                   row.place = {Lsn::from_wire(300), 7};
                   commit_later(row);
                 });
}

TEST(LetterOrigin, DiffersByLetterAndAttempt) {
  const SlotIdentity slot{"1", "app", "slot", 1};
  StoredLetter letter;
  std::set<OriginParts> seen{parts_of(LetterOrigin(slot, letter))};
  EXPECT_FALSE(seen.insert(parts_of(LetterOrigin(slot, letter))).second);
  ++letter.attempts;
  EXPECT_TRUE(seen.insert(parts_of(LetterOrigin(slot, letter))).second);
  ++letter.number;
  EXPECT_TRUE(seen.insert(parts_of(LetterOrigin(slot, letter))).second);
}

}  // namespace
}  // namespace outrider

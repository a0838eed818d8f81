#include "commands/verify/comparison.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace outrider::verify {
namespace {

/// This byte of the sort key puts Kafka records and dead letters before the outbox rows they match.
enum class Side : std::uint8_t { evidence, row };

/// At most this many unmatched rows, and as many unmatched records, are kept per event id. They are
/// paired up to report how a record differs from its row.
constexpr std::size_t kUnpairedMax = 1'000;

// Serialises an outbox row for sorting. Older rows sort first, so if Kafka has only one record for
// two identical rows, the newer row counts as unsent.
Packer& pack_row(Packer& packer, const Row& row) {
  packer.value(Side::row).ordered(row.facts.write_order).value(row.facts);
  return packer.text(row.event_id).text(row.identity);
}

void unpack_row(Unpacker& entry, Row& row) {
  entry.ordered();
  row.facts = entry.value<RowFacts>();
  row.event_id = entry.text();
  row.identity = entry.text();
}

Mismatch::Kind difference(const Fingerprint& a, const Fingerprint& b) {
  if (a.key != b.key) return Mismatch::Kind::key;
  return a.value != b.value ? Mismatch::Kind::value : Mismatch::Kind::headers;
}

}  // namespace

/// Matches the outbox rows and Kafka records that share a topic and event id. The input is sorted
/// by content hash, so equal rows and records are adjacent.
class Comparison::IdGroup {
 public:
  IdGroup(Comparison& owner, const FoundVisitor& found) : owner_(owner), found_(found) {}

  Result<> take(Unpacker entry) {
    const auto print = entry.value<Fingerprint>();
    if (print.identity != current_.print.identity) {
      OUTRIDER_TRY(close());
    } else if (print != current_.print) {
      close_content();
    }
    current_.print = print;
    if (entry.value<Side>() == Side::row) return take_row(entry);
    const auto partition = entry.value<std::int32_t>();
    const auto offset = entry.value<std::int64_t>();
    if (current_.count++ == 0 || offset > current_.place.offset)
      current_.place = {partition, offset};
    return {};
  }

  Result<> close() {
    close_content();
    for (const auto& [print, row] : unmatched_) OUTRIDER_TRY(pair_up(print, row));
    // An extra Kafka record with an already matched event id is a duplicate only if its key matches
    // too. With another key, it probably comes from another outbox table that uses the same ids.
    for (const Records& records : strays_) {
      if (matched_print_ && records.print.key == matched_print_->key) count_surplus(records);
    }
    if (duplicate_.surplus > 0) OUTRIDER_TRY(owner_.add_mismatch(matched_, duplicate_));
    unmatched_.clear();
    strays_.clear();
    matched_print_.reset();
    duplicate_.surplus = 0;
    return {};
  }

 private:
  /// A group of identical Kafka records not yet matched to a row.
  struct Records {
    Fingerprint print;
    RecordPlace place;
    std::uint64_t count = 0;
  };

  Result<> take_row(Unpacker& entry) {
    if (current_.count > 0) {
      --current_.count;
      unpack_row(entry, matched_);
      matched_print_ = current_.print;
      const std::uint32_t order = matched_.facts.write_order;
      owner_.first_delivered_ = std::min(order, owner_.first_delivered_.value_or(order));
      ++owner_.delivered_;
      return found_ ? found_(matched_) : Result<>();
    }
    Row row;
    unpack_row(entry, row);
    if (unmatched_.size() == kUnpairedMax) return pair_up(current_.print, row);
    unmatched_.emplace_back(current_.print, std::move(row));
    return {};
  }

  void close_content() {
    if (current_.count == 0) return;
    if (matched_print_ == current_.print) {
      count_surplus(current_);
    } else if (strays_.size() < kUnpairedMax) {
      strays_.push_back(current_);
    }
    current_.count = 0;
  }

  void count_surplus(const Records& records) {
    duplicate_.surplus += records.count;
    duplicate_.place = records.place;
  }

  Result<> pair_up(const Fingerprint& print, const Row& row) {
    if (strays_.empty()) return owner_.add_mismatch(row, {});
    // To report what differs, compare the row with an unmatched record of the same key, or failing
    // that with the last unmatched record.
    const auto other = std::find_if(strays_.begin(), strays_.end() - 1, [&](const Records& each) {
      return each.print.key == print.key;
    });
    const Mismatch mismatch{difference(print, other->print), other->place};
    strays_.erase(other);
    return owner_.add_mismatch(row, mismatch);
  }

  Comparison& owner_;
  const FoundVisitor& found_;
  Records current_;
  std::vector<Records> strays_;
  std::vector<std::pair<Fingerprint, Row>> unmatched_;
  Row matched_;  ///< The last row for which a matching record was found.
  std::optional<Fingerprint> matched_print_;
  Mismatch duplicate_{Mismatch::Kind::duplicate};
};

Comparison::Comparison(const std::string& spill_directory, Progress progress)
    : spill_directory_(spill_directory),
      progress_(std::move(progress)),
      events_(spill_directory, [this] { return progress_(0); }),
      given_(spill_directory, [this] { return progress_(0); }) {}

Result<> Comparison::add_row(const Row& row, const KafkaRecord* expected) {
  if (expected == nullptr) return given_.add(packed(row, {}));
  const Fingerprint print = fingerprinter_.of_row(*expected);
  may_have_row_[print.identity[0] % may_have_row_.size()] = true;
  packer_.reset().value(print);
  return events_.add(pack_row(packer_, row).bytes());
}

Result<> Comparison::add_record(const KafkaRecord& record, RecordPlace place) {
  const Fingerprint print = fingerprinter_.of_record(record);
  if (!may_have_row_[print.identity[0] % may_have_row_.size()]) return {};
  packer_.reset().value(print).value(Side::evidence);
  return events_.add(packer_.value(place.partition).value(place.offset).bytes());
}

Result<> Comparison::add_set_aside(std::uint32_t table, std::string_view event_id,
                                   const SetAside& entry) {
  packer_.reset().ordered(table).text(event_id).value(Side::evidence);
  return given_.add(packer_.value(entry).bytes());
}

std::string_view Comparison::packed(const Row& row, const Mismatch& mismatch) {
  packer_.reset().ordered(row.facts.table).text(row.event_id);
  return pack_row(packer_, row).value(mismatch).bytes();
}

Result<> Comparison::add_mismatch(const Row& row, const Mismatch& mismatch) {
  return rest_->add(packed(row, mismatch));
}

Result<> Comparison::join_records(const FoundVisitor& found) {
  delivered_ = 0;
  first_delivered_.reset();
  rest_.emplace(spill_directory_, [this] { return progress_(0); });
  OUTRIDER_TRY(given_.drain([this](std::string_view entry) { return rest_->add(entry); }));
  IdGroup group(*this, found);
  const auto take = [&](std::string_view entry) -> Result<> {
    OUTRIDER_TRY(group.take(Unpacker(entry)));
    return progress_(1);
  };
  OUTRIDER_TRY(events_.drain(take));
  return group.close();
}

Result<> Comparison::finish(const Visitor& visit, const FoundVisitor& found) {
  OUTRIDER_TRY(join_records(found));
  Row row;
  SetAsideTally aside;  // Of the current table and event id.
  return rest_->drain([&](std::string_view bytes) -> Result<> {
    OUTRIDER_TRY(progress_(0));
    Unpacker entry(bytes);
    const std::uint32_t table = entry.ordered();
    const std::string_view event_id = entry.text();
    if (table != row.facts.table || event_id != row.event_id) {
      row.facts.table = table;
      row.event_id = event_id;
      aside = {};
    }
    if (entry.value<Side>() == Side::evidence) {
      aside.add(entry.value<SetAside>());
      return {};
    }
    unpack_row(entry, row);
    const auto mismatch = entry.value<Mismatch>();
    const bool is_duplicate = mismatch.kind == Mismatch::Kind::duplicate;
    return visit(row, mismatch,
                 is_duplicate ? unlisted_ : aside.take(unlisted_, row.facts.time_ms));
  });
}

}  // namespace outrider::verify

#include "postgres/peers/selection.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "base/parse_number.h"
#include "core/route/event_filter.h"

namespace outrider {
namespace {

using Texts = std::vector<std::string>;

Texts sorted_texts(Texts texts) {
  std::ranges::sort(texts);
  return texts;
}

Texts texts_of(const JsonDom& array) {
  Texts texts;
  for (const JsonDom& each : array.elements()) texts.push_back(each.text());
  return texts;
}

void write_texts(JsonWriter& json, const char* name, const Texts& texts) {
  if (texts.empty()) return;
  json.name(name).open_array();
  for (const std::string& each : texts) json.text(each);
  json.close_array();
}

/// A pattern matches its own text, so that text stands for its event types. Two texts in a row
/// stand for the types that both match, such as "Order*" and "*Draft".
std::set<std::string> sample_types(const std::vector<const Selection*>& selections) {
  std::set<std::string> patterns = {"*"};
  for (const Selection* each : selections) {
    patterns.insert(each->filter.include.begin(), each->filter.include.end());
    patterns.insert(each->filter.exclude.begin(), each->filter.exclude.end());
  }
  std::set<std::string> types = patterns;
  for (const std::string& first : patterns) {
    for (const std::string& second : patterns) {
      if (first.ends_with('*') && second.starts_with('*')) types.insert(first + second);
    }
  }
  return types;
}

/// Whether `one` and `other` both take an event that `third` leaves out. The tables of a pattern
/// are known only as far as `tables` has them.
bool both_exceed(const Selection& one, const Selection& other, const Selection& third,
                 std::vector<QualifiedName> tables) {
  const TableRule of_one = one.rule();
  const TableRule of_other = other.rule();
  const TableRule of_third = third.rule();
  // For each table and message prefix of the two, whether the third has it too.
  std::set<bool> sources;
  tables.insert(tables.end(), of_one.names().begin(), of_one.names().end());
  for (const QualifiedName& table : tables) {
    if (of_one.matches(table) && of_other.matches(table)) sources.insert(of_third.matches(table));
  }
  for (const std::string& prefix : one.prefixes) {
    if (std::ranges::count(other.prefixes, prefix) == 0) continue;
    sources.insert(std::ranges::count(third.prefixes, prefix) > 0);
  }
  const bool lacks_source =
      sources.contains(false) ||
      (third.skip_replicated && !one.skip_replicated && !other.skip_replicated);
  const auto is_left_out = [&](const std::string& type) {
    return selects(one.filter, type) && selects(other.filter, type) &&
           (lacks_source || !selects(third.filter, type));
  };
  return !sources.empty() && std::ranges::any_of(sample_types({&one, &other, &third}), is_left_out);
}

/// Whether `next` leaves out an event that `last` takes. A table that `next` lacks is not among
/// its present `tables`, so any change of the entries counts.
bool narrows(const Selection& last, const Selection& next,
             const std::vector<QualifiedName>& tables) {
  return !std::ranges::includes(next.tables, last.tables) ||
         !std::ranges::includes(last.exclude_tables, next.exclude_tables) ||
         both_exceed(last, last, next, tables);
}

}  // namespace

Selection Selection::of(const OutboxConfig& outbox) {
  return {sorted_texts(outbox.tables),
          sorted_texts(outbox.exclude_tables),
          sorted_texts(outbox.messages.prefixes),
          {sorted_texts(outbox.filter.include), sorted_texts(outbox.filter.exclude)},
          outbox.skip_replicated};
}

Selection Selection::read(const JsonDom& json) {
  return {texts_of(json["tables"]),
          texts_of(json["exclude_tables"]),
          texts_of(json["prefixes"]),
          {texts_of(json["include"]), texts_of(json["exclude"])},
          json["skip_replicated"].is_true()};
}

void Selection::write(JsonWriter& json) const {
  json.open_object();
  write_texts(json, "tables", tables);
  write_texts(json, "exclude_tables", exclude_tables);
  write_texts(json, "prefixes", prefixes);
  write_texts(json, "include", filter.include);
  write_texts(json, "exclude", filter.exclude);
  if (skip_replicated) json.name("skip_replicated").boolean(true);
  json.close_object();
}

TableRule Selection::rule() const {
  OutboxConfig outbox;
  outbox.tables = tables;
  outbox.exclude_tables = exclude_tables;
  return TableRule::create(outbox).value_or(TableRule());
}

SelectionHistory SelectionHistory::read(const JsonDom& json) {
  SelectionHistory history;
  for (const JsonDom& each : json.elements()) {
    const std::chrono::microseconds until(parse_number(each["until"].text()).value_or(0));
    history.former_.push_back({Selection::read(each["selection"]), WallTime(until)});
  }
  return history;
}

void SelectionHistory::write(JsonWriter& json) const {
  json.open_array();
  for (const Former& each : former_) {
    json.open_object().name("until").number(std::int64_t{each.until.time_since_epoch().count()});
    each.selection.write(json.name("selection"));
    json.close_object();
  }
  json.close_array();
}

std::optional<WallTime> SelectionHistory::change(const Selection& last, const Selection& next,
                                                 const std::vector<QualifiedName>& tables,
                                                 WallTime at) {
  const auto taken_back = std::ranges::find_if(
      former_, [&](const Former& each) { return both_exceed(each.selection, next, last, tables); });
  std::optional<WallTime> since;
  if (taken_back != former_.end()) since = taken_back->until;
  former_.push_back({last, at});
  std::erase_if(former_,
                [&](const Former& each) { return !narrows(each.selection, next, tables); });
  if (former_.size() > kFormerMax) former_.erase(former_.begin());
  return since;
}

}  // namespace outrider

#include "core/checkpoint/recovery_progress.h"

#include <chrono>
#include <cstdint>

#include "base/parse_number.h"

namespace outrider {
namespace {

/// Removes and returns the text before `end`. Without that character, all is removed.
std::optional<std::string_view> take_until(std::string_view& text, char end) {
  const std::size_t at = text.find(end);
  const std::string_view field = text.substr(0, at);
  text.remove_prefix(at == std::string_view::npos ? text.size() : at + 1);
  return at == std::string_view::npos ? std::nullopt : std::optional(field);
}

bool is_receipt_list(std::string_view list) {
  while (!list.empty()) {
    if (!parse_number(take_until(list, ':').value_or(""))) return false;
    if (!parse_number(take_until(list, ',').value_or(""))) return false;
  }
  return true;
}

}  // namespace

std::string RecoveryProgress::encode() const {
  return "recovery " + gap_from.to_string() + ' ' +
         std::to_string(delivered_until.time_since_epoch().count()) + ' ' + receipts + ' ' + table;
}

std::optional<RecoveryProgress> RecoveryProgress::decode(std::string_view text) {
  if (take_until(text, ' ') != "recovery") return std::nullopt;
  const std::optional<Lsn> from = Lsn::parse(take_until(text, ' ').value_or(""));
  const std::optional<std::int64_t> time = parse_number(take_until(text, ' ').value_or(""));
  const std::optional<std::string_view> list = take_until(text, ' ');
  if (!from || !time || *time < 0 || !list || !is_receipt_list(*list)) return std::nullopt;
  if (text.find('\0') != std::string_view::npos) return std::nullopt;
  return RecoveryProgress{*from, WallTime(std::chrono::microseconds(*time)), std::string(*list),
                          std::string(text)};
}

}  // namespace outrider

#include "config/related_options.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

#include "base/check.h"
#include "config/options.h"

namespace outrider {
namespace {

/// The constraint between two numeric options of which one is an upper bound for the other.
enum class Order : std::uint8_t {
  at_most,
  /// The lower option must be strictly less than the higher, which is a timeout. If a default is
  /// adjusted to satisfy this, a margin is left between the two values.
  below,
  /// The lower option must be at most half of the higher, unless the higher is 0 (disabled).
  at_most_half,
};

struct OrderedPair {
  std::string_view low;
  Order order;
  std::string_view high;
  std::string_view otherwise = {};
};

/// The pairs of options in which one is an upper bound for the other. Pairs that form a chain (a <=
/// b, b <= c) must be listed in ascending order.
constexpr std::array kOrderedPairs = {
    OrderedPair{"source.confirm_interval_ms", Order::at_most, "source.status_interval_ms"},
    OrderedPair{"source.status_interval_ms", Order::at_most_half, "source.evict_holder_after_ms",
                ", else a healthy holder would be evicted"},
    OrderedPair{"source.reconnect_first_ms", Order::at_most, "source.reconnect_max_ms"},
    OrderedPair{"delivery.transaction_ms", Order::at_most, "delivery.transaction_max_ms"},
    OrderedPair{"delivery.transaction_max_ms", Order::below, "delivery.transaction_timeout_ms",
                ", or the broker gives up a transaction that is still being written"},
    OrderedPair{"dead_letters.retry_first_ms", Order::at_most, "dead_letters.retry_max_ms"},
};

/// The default margin between transaction_max_ms and transaction_timeout_ms.
constexpr std::int64_t kDeadlineRoomMs = 50'000;

/// One of two numeric options that bound each other. Its value may be adjusted to fit the other's
/// only if the user has not set it.
class PairedNumber {
 public:
  PairedNumber(LoadedConfig& loaded, std::size_t pipeline, std::string_view name)
      : option_(find_option(fmt::format("pipelines[].{}", name))) {
    OUTRIDER_CHECK(option_ != nullptr, "a pair names options of the table");
    value_ = std::get<std::int64_t*>(
        option_->field({&loaded.config, &loaded.config.pipelines[pipeline]}));
    path_ = option_->concrete_path(pipeline);
    written_ = loaded.origins.contains(path_);
  }

  std::int64_t value() const { return *value_; }
  const std::string& path() const { return path_; }
  bool written() const { return written_; }

  void give_way(std::int64_t to) {
    if (!written_) *value_ = std::clamp(to, option_->rule.min, option_->rule.max);
  }

 private:
  const Option* option_;
  std::int64_t* value_ = nullptr;
  std::string path_;
  bool written_ = false;
};

bool in_order(std::int64_t low, Order order, std::int64_t high) {
  if (order == Order::at_most_half) return high == 0 || 2 * low <= high;
  return order == Order::below ? low < high : low <= high;
}

OptionFault order_fault(const OrderedPair& pair, const PairedNumber& low,
                        const PairedNumber& high) {
  if (pair.order == Order::at_most_half) {
    return {high.path(), fmt::format("found \"{}\"; allowed: 0, or at least twice {} ({}){}",
                                     high.value(), pair.low, 2 * low.value(), pair.otherwise)};
  }
  return {low.written() ? low.path() : high.path(),
          fmt::format("{} ({}) must {} than {} ({}){}", pair.low, low.value(),
                      pair.order == Order::below ? "be less" : "not be more", pair.high,
                      high.value(), pair.otherwise)};
}

/// A polled row that is given back before its request can time out would be sent without end.
void cover_request_timeout(LoadedConfig& loaded, std::size_t pipeline) {
  const PipelineConfig& config = loaded.config.pipelines[pipeline];
  if (config.source.mode != SourceMode::polling) return;
  PairedNumber hold(loaded, pipeline, "source.polling.hold_max_ms");
  const std::int64_t usual = PollingConfig{}.hold_max_ms;
  if (config.sink() == SinkKind::webhook) hold.give_way(usual + config.webhook.timeout_ms);
  if (config.sink() == SinkKind::sqs) hold.give_way(usual + config.sqs.timeout_ms);
  if (config.sink() == SinkKind::handler) hold.give_way(usual + config.handler.timeout_ms);
}

}  // namespace

std::vector<OptionFault> fit_related_options(LoadedConfig& loaded, std::size_t pipeline) {
  cover_request_timeout(loaded, pipeline);
  // The first pass lowers defaults that are too high and the second raises those that are too low,
  // so that a default bounded by two explicit values satisfies both.
  for (auto pair = kOrderedPairs.rbegin(); pair != kOrderedPairs.rend(); ++pair) {
    PairedNumber low(loaded, pipeline, pair->low);
    const std::int64_t high = PairedNumber(loaded, pipeline, pair->high).value();
    if (!in_order(low.value(), pair->order, high)) {
      low.give_way(pair->order == Order::at_most ? high : high / 2);
    }
  }
  std::vector<OptionFault> faults;
  for (const OrderedPair& pair : kOrderedPairs) {
    const PairedNumber low(loaded, pipeline, pair.low);
    PairedNumber high(loaded, pipeline, pair.high);
    if (!in_order(low.value(), pair.order, high.value())) {
      high.give_way(low.value() + (pair.order == Order::below ? kDeadlineRoomMs : 0));
    }
    if (!in_order(low.value(), pair.order, high.value())) {
      faults.push_back(order_fault(pair, low, high));
    }
  }
  return faults;
}

}  // namespace outrider

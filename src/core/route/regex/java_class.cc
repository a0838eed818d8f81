#include "core/route/regex/java_class.h"

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>
#include <vector>

namespace outrider {
namespace {

/// What stands between two "&&".
struct Operand {
  std::string items;                ///< Characters, ranges and escapes.
  std::vector<std::string> nested;  ///< Classes within it, unfolded.

  std::string text() const {
    if (nested.empty()) return "[" + items + "]";
    if (nested.size() == 1 && items.empty()) return nested.front();
    std::string all = items.empty() ? "" : "[" + items + "]";
    for (const std::string& each : nested) all += (all.empty() ? "" : "|") + each;
    return "(?:" + all + ")";
  }
  bool empty() const { return items.empty() && nested.empty(); }
};

class Unfolder {
 public:
  explicit Unfolder(std::string_view pattern) : in_(pattern) {}

  std::string run() {
    std::string out;
    while (at_ < in_.size()) {
      if (in_[at_] != '[') {
        out += take_item();
        continue;
      }
      std::optional<std::string> unfolded = take_class(0);
      if (!unfolded) return std::string(in_);
      out += *unfolded;
    }
    return out;
  }

 private:
  static constexpr int kNestingMax = 20;

  bool has(std::string_view text) const { return in_.substr(at_).starts_with(text); }

  /// One character, an escape, or text between \Q and \E.
  std::string take_item() {
    std::size_t size = in_[at_] == '\\' ? 2 : 1;
    if (has("\\Q")) size = std::min(in_.find("\\E", at_), in_.size()) - at_ + 2;
    std::string item(in_.substr(at_, size));
    at_ += item.size();
    return item;
  }

  std::optional<std::string> take_class(int depth) {
    ++at_;
    const bool negated = has("^");
    if (negated) ++at_;
    std::vector<Operand> operands(1);
    bool first = true;
    for (; at_ < in_.size() && (first || in_[at_] != ']'); first = false) {
      if (in_[at_] == '[') {
        std::optional<std::string> nested =
            depth < kNestingMax ? take_class(depth + 1) : std::nullopt;
        if (!nested) return std::nullopt;
        operands.back().nested.push_back(std::move(*nested));
      } else if (has("&&")) {
        at_ += 2;
        if (operands.back().empty()) return std::nullopt;
        operands.emplace_back();
      } else {
        operands.back().items += take_item();
      }
    }
    if (at_ >= in_.size() || operands.back().empty()) return std::nullopt;
    ++at_;
    return joined(operands, negated);
  }

  static std::string joined(const std::vector<Operand>& operands, bool negated) {
    if (operands.size() == 1 && operands.front().nested.empty()) {
      return (negated ? "[^" : "[") + operands.front().items + "]";
    }
    std::string all;
    for (std::size_t i = 0; i + 1 < operands.size(); ++i) {
      all += "(?=" + operands[i].text() + ")";
    }
    all += operands.back().text();
    return negated ? "(?:(?!" + all + ")[\\s\\S])" : "(?:" + all + ")";
  }

  std::string_view in_;
  std::size_t at_ = 0;
};

}  // namespace

std::string unfold_java_classes(std::string_view pattern) { return Unfolder(pattern).run(); }

}  // namespace outrider

#include "core/route/name_search.h"

#include <algorithm>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "base/parse_number.h"
#include "base/text.h"
#include "core/route/portable_regex.h"
#include "core/route/topic_pattern.h"

namespace outrider {
namespace {

/// These limits bound the time, the memory and the stack that a search takes.
constexpr std::size_t kSearchStepsMax = 200'000;
constexpr std::size_t kSearchDepthMax = 200;
constexpr std::size_t kSearchedBytesMax = 20'000;
constexpr std::size_t kSearchedAtomsMax = 200;

/// Returns every ASCII character, each other one of `text`, and one that stands for all the rest.
std::vector<std::string> alphabet_for(std::string_view text) {
  std::set<std::string> characters = {"\U0010FFFD"};
  for (int c = 1; c < 0x80; ++c) characters.emplace(1, static_cast<char>(c));
  for (std::size_t at = 0; at < text.size(); ++at) {
    if ((text[at] & 0xC0) == 0xC0) {
      characters.emplace(text.substr(at, regex_atom_length(text.substr(at))));
    }
  }
  return {characters.begin(), characters.end()};
}

/// An alternating automaton. Each state is a condition on the rest of a text, so a look-ahead is
/// simply the conjunction of two states.
class NameAutomaton {
 public:
  using State = std::size_t;

  explicit NameAutomaton(std::vector<std::string> alphabet) : alphabet_(std::move(alphabet)) {
    make({Kind::never});
    make({Kind::always});
  }

  State matching(std::string_view regex) { return compile(regex, make({Kind::end, {kAlways}})); }
  State all_of(const std::vector<State>& states) { return combine(Kind::all_of, states); }
  State negation(State state) {
    if (state == kNever || state == kAlways) return state == kNever ? kAlways : kNever;
    return make({Kind::negation, {state}});
  }

  bool may_accept_a_text(State first) {
    const std::vector<std::size_t> characters = distinct_characters();
    std::vector<std::pair<State, bool>> open = {{first, true}};
    std::set<State> seen = {kNever};
    while (!open.empty()) {
      const auto [state, at_start] = open.back();
      open.pop_back();
      if (step(state, {std::nullopt, at_start}) == kAlways || gave_up_) return true;
      for (const std::size_t character : characters) {
        const State next = step(state, {character, at_start});
        if (seen.insert(next).second) open.emplace_back(next, false);
      }
    }
    return gave_up_;
  }

 private:
  static constexpr State kNever = 0;
  static constexpr State kAlways = 1;

  enum class Kind : std::uint8_t {
    never,
    always,
    character,
    start,
    end,
    loop,
    any_of,
    all_of,
    negation
  };
  struct Node {
    Kind kind;
    std::vector<State> next = {};
    std::size_t atom = 0;  ///< Of a character, its index in `accepted_`.

    auto operator<=>(const Node&) const = default;
  };
  struct Input {
    std::optional<std::size_t> character;  ///< Its index in the alphabet; none at the text's end.
    bool at_start = false;
  };
  struct Repeats {
    std::size_t min = 1;
    std::optional<std::size_t> max = 1;
  };

  /// Counts one unit of work, and one level of recursion for as long as it lives.
  class Effort {
   public:
    explicit Effort(NameAutomaton& automaton) : depth_(automaton.depth_) {
      ++depth_;
      automaton.gave_up_ |= ++automaton.steps_ > kSearchStepsMax || depth_ > kSearchDepthMax;
    }
    ~Effort() { --depth_; }
    Effort(const Effort&) = delete;
    Effort& operator=(const Effort&) = delete;

   private:
    std::size_t& depth_;
  };

  /// Equal nodes are one state, which is what lets the search end.
  State make(const Node& node) {
    const auto [known, is_new] = states_.try_emplace(node, nodes_.size());
    if (is_new) nodes_.push_back(node);
    return known->second;
  }

  State combine(Kind kind, const std::vector<State>& states) {
    const State neutral = kind == Kind::any_of ? kNever : kAlways;
    const State decisive = negation(neutral);
    std::vector<State> parts;
    for (const State state : states) {
      if (state == decisive) return decisive;
      if (nodes_[state].kind == kind) {
        parts.insert(parts.end(), nodes_[state].next.begin(), nodes_[state].next.end());
      } else if (state != neutral) {
        parts.push_back(state);
      }
    }
    std::ranges::sort(parts);
    parts.erase(std::unique(parts.begin(), parts.end()), parts.end());
    if (parts.size() < 2) return parts.empty() ? neutral : parts.front();
    return make({kind, std::move(parts)});
  }

  /// Returns the state for a match of `regex` after which `rest` holds.
  State compile(std::string_view regex, State rest) {
    const Effort effort(*this);
    if (gave_up_) return kAlways;
    std::vector<State> choices;
    for (std::string_view sequence : regex_alternatives(regex)) {
      std::vector<std::pair<std::string_view, Repeats>> terms;
      while (!sequence.empty()) {
        const std::string_view atom = sequence.substr(0, regex_atom_length(sequence));
        sequence.remove_prefix(atom.size());
        terms.emplace_back(atom, take_quantifier(sequence));
      }
      State state = rest;
      for (auto term = terms.rbegin(); term != terms.rend(); ++term) {
        state = compile_repeated(term->first, term->second, state);
      }
      choices.push_back(state);
    }
    return combine(Kind::any_of, choices);
  }

  static Repeats take_quantifier(std::string_view& regex) {
    const char sign = regex.empty() ? '\0' : regex.front();
    if (sign == '*' || sign == '+' || sign == '?') {
      regex.remove_prefix(1);
      return {sign == '+' ? 1U : 0U, sign == '?' ? std::optional<std::size_t>(1) : std::nullopt};
    }
    const std::size_t end = regex.find('}');
    if (sign != '{' || end == std::string_view::npos) return {};
    const std::string_view bounds = regex.substr(1, end - 1);
    regex.remove_prefix(end + 1);
    const std::size_t comma = bounds.find(',');
    const std::size_t min = parse_number<std::size_t>(bounds.substr(0, comma)).value_or(0);
    if (comma == std::string_view::npos) return {min, min};
    return {min, parse_number<std::size_t>(bounds.substr(comma + 1))};
  }

  State compile_repeated(std::string_view atom, const Repeats& repeats, State rest) {
    State state = rest;
    if (!repeats.max) {
      state = nodes_.size();
      nodes_.push_back({Kind::loop});
      const State again = compile_atom(atom, state);
      nodes_[state].next = {again, rest};
    }
    for (std::size_t i = repeats.min; i < repeats.max.value_or(0) && !gave_up_; ++i) {
      state = combine(Kind::any_of, {compile_atom(atom, state), rest});
    }
    for (std::size_t i = 0; i < repeats.min && !gave_up_; ++i) state = compile_atom(atom, state);
    return state;
  }

  State compile_atom(std::string_view atom, State rest) {
    const Effort effort(*this);
    if (atom == "^" || atom == "$") return make({atom == "^" ? Kind::start : Kind::end, {rest}});
    if (!atom.starts_with("(?") || atom.size() < 4) {
      return make({Kind::character, {rest}, index_of(atom)});
    }
    const std::string_view inner = atom.substr(3, atom.size() - 4);
    if (atom[2] == ':') return compile(inner, rest);
    const State ahead = compile(inner, kAlways);
    return all_of({atom[2] == '!' ? negation(ahead) : ahead, rest});
  }

  /// The relay's own regex engine says which characters an atom accepts.
  std::size_t index_of(std::string_view atom) {
    const auto [known, is_new] = atoms_.try_emplace(std::string(atom), accepted_.size());
    if (!is_new) return known->second;
    std::vector<bool>& accepted = accepted_.emplace_back(alphabet_.size());
    Result<TopicPattern> pattern = TopicPattern::create("(?s)" + known->first, "");
    gave_up_ = gave_up_ || !pattern || accepted_.size() > kSearchedAtomsMax;
    for (std::size_t i = 0; i < alphabet_.size() && !gave_up_; ++i) {
      accepted[i] = pattern->matches(alphabet_[i]);
    }
    return known->second;
  }

  /// Returns one character of each group that no atom tells apart.
  std::vector<std::size_t> distinct_characters() const {
    std::set<std::vector<bool>> groups;
    std::vector<std::size_t> characters;
    for (std::size_t i = 0; i < alphabet_.size(); ++i) {
      std::vector<bool> group;
      for (const std::vector<bool>& accepted : accepted_) group.push_back(accepted[i]);
      if (groups.insert(std::move(group)).second) characters.push_back(i);
    }
    return characters;
  }

  /// Returns what must hold after the input. At the text's end that is kAlways or kNever.
  State step(State state, const Input& input) {
    const Effort effort(*this);
    if (gave_up_ || state == kNever || state == kAlways) return state;
    const Kind kind = nodes_[state].kind;
    const State next = nodes_[state].next.front();
    if (kind == Kind::character) {
      return input.character && accepted_[nodes_[state].atom][*input.character] ? next : kNever;
    }
    if (kind == Kind::start) return input.at_start ? step(next, input) : kNever;
    if (kind == Kind::end) return input.character ? kNever : step(next, input);
    if (kind == Kind::negation) return negation(step(next, input));
    // A loop whose body matches the empty text leads back to itself, which adds nothing.
    if (kind == Kind::loop && std::ranges::count(entered_loops_, state) > 0) return kNever;
    if (kind == Kind::loop) entered_loops_.push_back(state);
    std::vector<State> parts = nodes_[state].next;
    for (State& part : parts) part = step(part, input);
    if (kind == Kind::loop) entered_loops_.pop_back();
    return combine(kind == Kind::all_of ? Kind::all_of : Kind::any_of, parts);
  }

  const std::vector<std::string> alphabet_;
  std::vector<Node> nodes_;
  std::map<Node, State> states_;
  std::map<std::string, std::size_t> atoms_;
  std::vector<std::vector<bool>> accepted_;  ///< By atom and character.
  std::vector<State> entered_loops_;
  std::size_t steps_ = 0;
  std::size_t depth_ = 0;
  bool gave_up_ = false;
};

}  // namespace

bool some_name_may_match(const std::vector<std::string>& wanted,
                         const std::vector<std::string>& unwanted) {
  const std::string text = join(wanted, "") + join(unwanted, "");
  if (text.size() > kSearchedBytesMax) return true;
  NameAutomaton automaton(alphabet_for(text));
  std::vector<NameAutomaton::State> conditions;
  conditions.reserve(wanted.size() + unwanted.size());
  for (const std::string& regex : wanted) conditions.push_back(automaton.matching(regex));
  for (const std::string& regex : unwanted) {
    conditions.push_back(automaton.negation(automaton.matching(regex)));
  }
  return automaton.may_accept_a_text(automaton.all_of(conditions));
}

}  // namespace outrider

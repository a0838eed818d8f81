// Parses column paths such as `column->member->member`, modelled on PostgreSQL's JSON operators.
#include "base/text.h"
#include "core/route/outbox_layout.h"

namespace outrider {
namespace {

constexpr std::string_view kArrow = "->";

/// Consumes a quoted name, in which quotes are doubled. Returns nullopt if it is not closed.
std::optional<std::string> take_quoted_step(std::string_view& text) {
  const char quote = text.front();
  std::string name;
  for (std::size_t i = 1; i < text.size(); ++i) {
    if (text[i] == quote && (++i == text.size() || text[i] != quote)) {
      text = trim(text.substr(i), " ");
      return name;
    }
    name += text[i];
  }
  return std::nullopt;
}

/// Consumes a column or member name, up to the next `->`.
std::optional<std::string> take_step(std::string_view& text) {
  text = trim(text, " ");
  if (text.starts_with('\'') || text.starts_with('"')) {
    return take_quoted_step(text);
  }
  const std::string_view step = text.substr(0, text.find(kArrow));
  text.remove_prefix(step.size());
  return step.empty() ? std::nullopt : std::optional(std::string(trim(step, " ")));
}

}  // namespace

std::optional<ColumnPath> parse_column_path(std::string_view text) {
  std::optional<std::string> column = take_step(text);
  if (!column || text.empty()) {
    return std::nullopt;
  }
  ColumnPath path{std::move(*column), {}};
  while (text.starts_with(kArrow)) {
    text.remove_prefix(kArrow.size() + (text.starts_with("->>") ? 1 : 0));
    if (path.members.empty() && trim(text, " ") == "$") {
      return path;
    }
    std::optional<std::string> member = take_step(text);
    if (!member) {
      return std::nullopt;
    }
    path.members.push_back(std::move(*member));
  }
  return text.empty() ? std::optional(std::move(path)) : std::nullopt;
}

std::string sent_name(const HeaderColumn& sent) {
  if (!sent.header.empty()) {
    return sent.header;
  }
  const std::optional<ColumnPath> path = parse_column_path(sent.column);
  if (!path) {
    return sent.column;
  }
  return path->members.empty() ? path->column : path->members.back();
}

}  // namespace outrider

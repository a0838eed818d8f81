#include "commands/control/gaps_text.h"

#include <fmt/format.h>

#include <vector>

#include "commands/shared/terminal/shown_text.h"

namespace outrider {

std::string gap_list_text(const JsonDom& result) {
  std::string out;
  for (const JsonDom& pipeline : result["pipelines"].elements()) {
    const std::string name = shown_text(pipeline["name"].text());
    const std::vector<JsonDom> gaps = pipeline["gaps"].elements();
    if (const std::string trouble = pipeline["trouble"].text(); !trouble.empty()) {
      out += shown_text(trouble) + "\n";
    } else if (gaps.empty()) {
      out += fmt::format("pipeline {} has no open gap\n", name);
    }
    for (const JsonDom& gap : gaps) {
      out += fmt::format("gap {} of pipeline {}: {}\n  to do: {}\n", gap["number"].text(), name,
                         shown_text(gap["message"].text()), shown_text(gap["hint"].text()));
    }
  }
  return out;
}

std::string accepted_gaps_text(const JsonDom& result) {
  std::string out;
  for (const JsonDom& gap : result["gaps"].elements()) {
    out += fmt::format("accepted gap {}: {}\n", gap["number"].text(),
                       shown_text(gap["message"].text()));
    out += gap["kind"].text() == "missing" && result["receipts"].is_true()
               ? "  these rows were not sent, and the clean-up may now delete them\n"
               : "  nothing was sent; the clean-up still keeps rows that may be unsent\n";
  }
  return out.empty() ? "no gap is open\n" : out;
}

}  // namespace outrider

#include "postgres/replication/timeline_history.h"

#include <optional>

#include "outrider/base/parse_number.h"
#include "outrider/base/text.h"

namespace outrider {

std::map<std::uint32_t, Lsn> parse_timeline_history(std::string_view content) {
  std::map<std::uint32_t, Lsn> forks;
  const std::string text = replace_all(replace_all(content, "\t", " "), "\r", " ");
  for (const std::string_view line : split_at(text, '\n')) {
    std::vector<std::string_view> words = split_at(line, ' ');
    std::erase(words, std::string_view());
    if (words.size() < 2) continue;
    const std::uint32_t timeline = parse_number<std::uint32_t>(words[0]).value_or(0);
    if (const std::optional<Lsn> lsn = Lsn::parse(words[1]); lsn && timeline > 0) {
      forks[timeline] = *lsn;
    }
  }
  return forks;
}

}  // namespace outrider

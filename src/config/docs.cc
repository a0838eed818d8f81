#include "config/docs.h"

#include <string_view>

#include "base/markdown.h"
#include "base/text.h"
#include "config/options.h"
#include "config/values.h"

namespace outrider {

extern const std::string_view kConfigurationPage;  // configuration.md.in

namespace {

constexpr std::size_t kHelpColumns = 96;

std::string default_text(const Option& option) {
  if (option.rule.required) {
    return "required";
  }
  std::string text = value_text(option, option.default_field());
  return text == "\"\"" ? "empty" : text;
}

// The type's name and, where it says more, what is allowed.
std::string type_text(const Option& option) {
  Field field = option.default_field();
  if (std::holds_alternative<std::int64_t*>(field) && option.rule.min < option.rule.max) {
    return "integer, " + std::to_string(option.rule.min) + " to " +
           std::to_string(option.rule.max) + (option.rule.automatic ? ", or auto" : "");
  }
  return option.rule.words.empty() ? std::string(type_name(field)) : allowed_text(option);
}

std::string option_row(std::string_view name, const Option& option) {
  std::string value = default_text(option);
  if (value != "required" && value != "empty") value = markdown::code(value);
  return markdown::row({markdown::code(name), type_text(option), value, std::string(option.help)});
}

}  // namespace

std::string wrap_words(std::string_view text, std::size_t column, std::size_t indent,
                       std::size_t width) {
  std::string out;
  for (const std::string_view word : split_at(text, ' ')) {
    if (column + word.size() > width && column > indent && !text.empty()) {
      if (out.ends_with(' ')) out.pop_back();
      out.append("\n").append(indent, ' ');
      column = indent;
    }
    out.append(word).append(" ");
    column += word.size() + 1;
  }
  return out.substr(0, out.size() - 1);
}

std::string configuration_markdown() {
  const std::string head = markdown::head({"option", "type", "default", "meaning"});
  std::string usual;
  std::string advanced = head;
  for (const Section& section : sections()) {
    usual += "### " + (section.path.empty() ? "The file" : markdown::code(section.path)) + "\n\n";
    if (!section.prose.empty()) usual += std::string(section.prose) + "\n\n";
    usual += head;
    for (const Option& option : options()) {
      if (option.section() != section.path) continue;
      if (option.rule.advanced) {
        advanced += option_row(replace_all(option.path, "pipelines[].", ""), option);
      } else {
        usual += option_row(option.key(), option);
      }
    }
    usual += "\n";
  }
  return markdown::fill(markdown::fill(kConfigurationPage, "options", usual), "advanced", advanced);
}

std::string options_help(bool all) {
  std::string usual;
  std::string advanced;
  for (const Option& option : options()) {
    (option.rule.advanced ? advanced : usual) +=
        std::string(option.path) + "  (" + type_text(option) +
        (option.rule.required ? ", " : ", default ") + default_text(option) + ")\n    " +
        wrap_words(option.help, 4, 4, kHelpColumns) + "\n";
  }
  return all ? usual + "\nAdvanced options, which few need:\n\n" + advanced
             : usual + "\nTo list the advanced options too: outrider options --all\n";
}

}  // namespace outrider

#include "outrider/config/docs.h"

#include <string_view>

#include "config/options.h"
#include "config/values.h"
#include "outrider/base/text.h"

namespace outrider {
namespace {

constexpr std::size_t kHelpColumns = 96;

constexpr char kIntro[] = R"(# Configuration

<!-- Made from the table of options. Do not edit; run: )"
                          R"(outrider config-docs > docs/reference/configuration.md -->

Outrider reads one YAML file, `outrider run -c outrider.yaml`. Check it first with
`outrider check-config -c outrider.yaml`, which lists every mistake and exits with 78 if there is
one. A missing secret is only a warning there. `--print` shows each value and its origin.

A small complete file:

```yaml
version: 1
on_pipeline_failure: isolate
pipelines:
  - name: orders
    source:
      dsn: "postgresql://outrider_relay:${env:RELAY_PASSWORD}@db.internal/shop?sslmode=verify-full"
      slot: outrider_orders
      publication: outrider_orders
    outbox:
      tables: [public.outbox]
    kafka:
      bootstrap_servers: kafka-1:9092,kafka-2:9092
      topics:
        create: true
```

Everything else has a default. The file is read strictly: an unknown key, a key written twice, a
value of the wrong type, without content or out of range is an error, never a guess. Anchors and
aliases work, merge keys (`<<`) do not.

## How values are written

These forms work in the file, in variables and with `--set`, with or without quotes.

| type | forms |
|---|---|
| duration (`_ms`, `_us`) | a number in that unit, or `500ms`, `1.5s`, `1m30s`, `7 days`, `PT5S` |
| size (`_bytes_max`) | a number of bytes, or `10MiB`, `10Mi` (by 1024), `10MB`, `10M` (by 1000) |
| integer | `20000`, `20_000` |
| boolean | `true`, `yes`, `on`; `false`, `no`, `off` |
| list, brokers | a YAML list, or one text with commas |
| value of a Kafka property | as Kafka has it, without units; a YAML list is joined by commas |

Letter case does not count in units, booleans and words (`INFO`, `Exactly-Once`), nor in the file's
option names (`bootstrapServers`). It counts in the names of columns, slots, topics and properties.

A connection string has one of libpq's two forms. The forms of other drivers (`jdbc:`,
`postgresql+asyncpg://`, `?schema=public`, pairs with semicolons) are refused by name. So is a
string in which a password would become part of the host or database, and its text is never shown.

## Where a value comes from

The first of these that has a value wins:

1. **Flags.** `--set pipelines.0.source.slot=orders`, or by the pipeline's name:
   `--set pipelines.orders.source.slot=orders`. Of several for one option the last wins.
2. **Environment.** `OUTRIDER_` and the path in capitals, its parts joined by two underscores:
   `OUTRIDER_LOG__LEVEL=debug`, `OUTRIDER_PIPELINES__0__SOURCE__SLOT=orders`. A pipeline may go by
   its name here too, with `_` for `-`.
3. **The file**, given by `-c` or by the variable `OUTRIDER_CONFIG`. Without either, the one that
   `OUTRIDER_CONFIG_IF_EXISTS` names is read if it is there; the image sets that.
4. **The default.** It gives way to a value that you set: `source.reconnect_first_ms: 5000` alone
   raises `reconnect_max_ms` to 5000. `check-config --print` shows the result.

Pipelines count from 0; a name made only of digits is taken for such a number. The number after the
last pipeline makes a new one, so no file is needed.

- A list is written as in the file, `--set 'pipelines.0.outbox.tables=[public.a, public.b]'`, or
  without the brackets.
- One entry of a map is set by its name, `--set pipelines.0.kafka.properties.linger.ms=20`, and
  leaves the others. In a variable's name a single underscore stands for the dot:
  `OUTRIDER_PIPELINES__0__KAFKA__PROPERTIES__LINGER_MS=20`. The whole map is replaced by
  `{linger.ms: 20}`.
- A variable that begins with `OUTRIDER_` and names no option is an error. Left alone are
  the two above, a variable that the configuration refers to (`${env:OUTRIDER_DB_PASSWORD}`),
  and the variables that Kubernetes makes for a service named `outrider`
  (`OUTRIDER_SERVICE_HOST`, `OUTRIDER_PORT_9640_TCP`, …).

## Secrets

Write passwords as references. They are never shown, and are read again at every connect (for
Kafka: after a refusal), so a secret in a file can change without a restart.

| reference | stands for |
|---|---|
| `${env:NAME}` | the environment variable `NAME` |
| `${file:/path}` | the content of the file, without line breaks at its end |
| `$${` | the two characters `${` |

That holds for options of type *secret* and *map of secrets*. In `source.dsn`, a reference for a
value (`password=${env:PW}`), for a URI's password (`user:${env:PW}@host`) or for a URI parameter is
inserted as data: the secret needs no quotes, backslashes or percent signs. One that stands for the
whole connection string, or for a host, is inserted as it is. A variable that is not set or a file
that cannot be read stops the relay with exit code 78 and names the variable or the path. So
does an empty one that stands for a whole connection string, or for its host, user or database.

`check-config --print` shows references as written and hides passwords that are not.

References work in all other options too: `publication: ${env:PUBLICATION}`. There they are resolved
once, by each command that reads the file, and their values are shown, so they are not for secrets.
One that cannot be resolved is an error to `check-config` too, and so is a bare `${NAME}`.

## Limits of the files

A file past one of these is refused with exit code 78, its name and the limit.

| what | at most |
|---|---|
| size of a configuration, connector or secret file | 1 MiB |
| levels of nested lists and maps | 32 |
| values, counting each copy that an anchor or alias makes | 100,000 |
| text, counted the same way | 16 MiB |
| opening brackets and commas | 200,000 |
| pipelines | 1,000 |
| references in one option; `kafka.properties` is one | 32 |
| what the references in an option that is no secret stand for | 64 KiB |
| keys of a connector | 1,000 |
| values of a connector, with their references resolved | 1 MiB |

## Options

Each heading is the path of a section; `pipelines[]` stands for each item of the list `pipelines`.
)";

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

std::string cell(std::string_view text) { return replace_all(text, "|", "\\|"); }

std::string code_unless_word(const std::string& text) {
  return text == "required" || text == "empty" ? text : "`" + cell(text) + "`";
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
  std::string out = kIntro;
  for (const Section& section : sections()) {
    std::string title = section.path.empty() ? "The file" : "`" + std::string(section.path) + "`";
    out += "\n### " + title + "\n\n" + std::string(section.prose) + "\n\n";
    out += "| option | type | default | meaning |\n|---|---|---|---|\n";
    for (const Option& option : options()) {
      if (option.section() == section.path) {
        out += "| `" + std::string(option.key()) + "` | " + cell(type_text(option)) + " | " +
               code_unless_word(default_text(option)) + " | " + cell(option.help) + " |\n";
      }
    }
  }
  return out;
}

std::string options_help() {
  std::string out;
  for (const Option& option : options()) {
    std::string standing = default_text(option);
    out += std::string(option.path) + "  (" + type_text(option) +
           (option.rule.required ? ", required)\n" : ", default " + standing + ")\n");
    out += "    " + wrap_words(option.help, 4, 4, kHelpColumns) + "\n";
  }
  return out;
}

}  // namespace outrider

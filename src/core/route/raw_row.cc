#include "core/route/raw_row.h"

#include <optional>
#include <utility>

#include "base/large_buffers.h"
#include "base/text_scanner.h"

namespace outrider {
namespace {

constexpr std::string_view kFormat = "outrider-row 1\n";

/// "HEAD LENGTH LENGTH" and a line with each of the two texts.
void add_two(std::string& text, const std::string& head, std::string_view first,
             std::string_view second) {
  text += head + ' ' + std::to_string(first.size()) + ' ' + std::to_string(second.size()) + '\n';
  text.append(first) += '\n';
  reserve_if_large(text, second);
  text.append(second) += '\n';
}

/// A column or a header: a name with a value that may be null.
void add_named(std::string& text, const std::string& head, const RecordHeader& named) {
  add_two(text, head + (named.value ? " text" : " null"), named.name, named.value.value_or(""));
}

/// Reads words, numbers and counted bytes from the front.
class Reader : public TextScanner {
 public:
  using TextScanner::TextScanner;

  /// Up to the next blank.
  std::string_view word() {
    const std::string_view taken = rest_.substr(0, rest_.find(' '));
    rest_.remove_prefix(taken.size());
    return taken;
  }
  std::optional<std::string_view> bytes(std::size_t count) {
    if (rest_.size() <= count || rest_[count] != '\n') return std::nullopt;
    const std::string_view taken = rest_.substr(0, count);
    rest_.remove_prefix(count + 1);
    return taken;
  }
};

/// "LENGTH LENGTH" and a line with each.
std::optional<std::pair<std::string_view, std::string_view>> take_two(Reader& reader) {
  const auto first_size = reader.digits<std::size_t>();
  if (!first_size || !reader.take(" ")) return std::nullopt;
  const auto second_size = reader.digits<std::size_t>();
  if (!second_size || !reader.take("\n")) return std::nullopt;
  const auto first = reader.bytes(*first_size);
  const auto second = reader.bytes(*second_size);
  if (!first || !second) return std::nullopt;
  return std::pair(*first, *second);
}

std::optional<QualifiedName> take_name(Reader& reader) {
  const auto taken = take_two(reader);
  if (!taken) return std::nullopt;
  return QualifiedName{std::string(taken->first), std::string(taken->second)};
}

std::optional<LogicalMessage> take_message(Reader& reader, bool transactional) {
  const std::optional<Lsn> lsn = Lsn::parse(reader.word());
  if (!lsn || !reader.take(" ")) return std::nullopt;
  const auto taken = take_two(reader);
  if (!taken) return std::nullopt;
  return LogicalMessage{transactional, *lsn, taken->first, taken->second};
}

std::optional<RecordHeader> take_named(Reader& reader) {
  const bool null = reader.take("null ");
  if (!null && !reader.take("text ")) return std::nullopt;
  const auto taken = take_two(reader);
  if (!taken) return std::nullopt;
  return RecordHeader{taken->first, null ? std::nullopt : std::optional(taken->second)};
}

tl::unexpected<Error> unreadable() {
  return fail(ErrorKind::poison, "the stored row cannot be read",
              "it was changed, or written by a newer relay; discard the dead letter after "
              "publishing its row by other means");
}

}  // namespace

std::string encode_raw_row(const Insert& insert, std::span<const RecordHeader> annotations) {
  std::string text(kFormat);
  add_two(text, "table", insert.relation->name.schema, insert.relation->name.table);
  if (insert.root != nullptr) add_two(text, "root", insert.root->schema, insert.root->table);
  for (std::size_t i = 0; i < insert.values.size(); ++i) {
    const Column& column = insert.relation->columns[i];
    const ColumnValue& value = insert.values[i];
    const bool null = value.state != ColumnValue::State::text;
    add_named(text, "column " + std::to_string(column.type_oid),
              {column.name, null ? std::nullopt : std::optional(value.text)});
  }
  for (const RecordHeader& header : annotations) add_named(text, "header", header);
  return text;
}

std::string encode_raw_row(const LogicalMessage& message,
                           std::span<const RecordHeader> annotations) {
  std::string text(kFormat);
  const char* word = message.transactional ? "message " : "message-alone ";
  add_two(text, word + message.lsn.to_string(), message.prefix, message.content);
  for (const RecordHeader& header : annotations) add_named(text, "header", header);
  return text;
}

Result<std::unique_ptr<RawRow>> RawRow::decode(std::string text) {
  std::unique_ptr<RawRow> row(new RawRow());
  row->text_ = std::move(text);
  OUTRIDER_TRY(row->parse());
  return row;
}

Result<> RawRow::parse() {
  Reader reader(text_);
  if (!reader.take(kFormat)) return unreadable();
  const bool alone = reader.take("message-alone ");
  if (alone || reader.take("message ")) {
    message_ = take_message(reader, !alone);
    if (!message_) return unreadable();
  } else {
    if (!reader.take("table ")) return unreadable();
    auto name = take_name(reader);
    if (!name) return unreadable();
    relation_.name = std::move(*name);
  }
  if (!message_ && reader.take("root ")) {
    root_ = take_name(reader);
    if (!root_) return unreadable();
  }
  while (!message_ && reader.take("column ")) {
    const auto oid = reader.digits<std::uint32_t>();
    if (!oid || !reader.take(" ")) return unreadable();
    const auto taken = take_named(reader);
    if (!taken) return unreadable();
    relation_.columns.push_back(Column{std::string(taken->name), *oid});
    values_.push_back(taken->value ? ColumnValue{ColumnValue::State::text, *taken->value}
                                   : ColumnValue{});
  }
  while (reader.take("header ")) {
    auto header = take_named(reader);
    if (!header) return unreadable();
    annotations_.push_back(*header);
  }
  return reader.at_end() ? Result<>() : unreadable();
}

Insert RawRow::insert(std::uint64_t layout_id) {
  relation_.layout_id = layout_id;
  return Insert{&relation_, root_ ? &*root_ : nullptr, values_};
}

}  // namespace outrider

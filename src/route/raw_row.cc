#include "outrider/route/raw_row.h"

#include <charconv>
#include <optional>
#include <utility>

#include "outrider/base/large_buffers.h"

namespace outrider {
namespace {

constexpr std::string_view kFormat = "outrider-row 1\n";

void add_name(std::string& text, std::string_view word, const QualifiedName& name) {
  text += word;
  text += ' ' + std::to_string(name.schema.size()) + ' ' + std::to_string(name.table.size()) +
          '\n' + name.schema + '\n' + name.table + '\n';
}

void add_annotations(std::string& text, std::span<const RecordHeader> annotations) {
  for (const RecordHeader& header : annotations) {
    text += std::string("header ") + (header.value ? "text " : "null ") +
            std::to_string(header.name.size()) + ' ' +
            std::to_string(header.value.value_or("").size()) + '\n';
    text.append(header.name) += '\n';
    text.append(header.value.value_or("")) += '\n';
  }
}

/// Reads words, numbers and counted bytes from the front.
class Reader {
 public:
  explicit Reader(std::string_view text) : rest_(text) {}

  bool at_end() const { return rest_.empty(); }
  bool take(std::string_view word) {
    if (!rest_.starts_with(word)) return false;
    rest_.remove_prefix(word.size());
    return true;
  }
  std::optional<std::size_t> number() {
    std::size_t value = 0;
    const auto [end, error] = std::from_chars(rest_.data(), rest_.data() + rest_.size(), value);
    if (error != std::errc{}) return std::nullopt;
    rest_.remove_prefix(static_cast<std::size_t>(end - rest_.data()));
    return value;
  }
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

 private:
  std::string_view rest_;
};

/// "LENGTH LENGTH" and a line with each.
std::optional<std::pair<std::string_view, std::string_view>> take_two(Reader& reader) {
  const auto first_size = reader.number();
  if (!first_size || !reader.take(" ")) return std::nullopt;
  const auto second_size = reader.number();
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

std::optional<RecordHeader> take_header(Reader& reader) {
  const bool null = reader.take("null ");
  if (!null && !reader.take("text ")) return std::nullopt;
  const auto taken = take_two(reader);
  if (!taken) return std::nullopt;
  return RecordHeader{taken->first, null ? std::nullopt : std::optional(taken->second)};
}

struct TakenColumn {
  Column column;
  ColumnValue value;
};

std::optional<TakenColumn> take_column(Reader& reader) {
  TakenColumn taken;
  const auto oid = reader.number();
  if (!oid || *oid > 0xffffffff || !reader.take(" ")) return std::nullopt;
  const bool null = reader.take("null ");
  if (!null && !reader.take("text ")) return std::nullopt;
  const auto both = take_two(reader);
  if (!both) return std::nullopt;
  taken.column = Column{std::string(both->first), static_cast<std::uint32_t>(*oid)};
  if (!null) taken.value = ColumnValue{ColumnValue::State::text, both->second};
  return taken;
}

tl::unexpected<Error> unreadable() {
  return fail(ErrorKind::poison, "the stored row cannot be read",
              "it was changed, or written by a newer relay; discard the dead letter after "
              "publishing its row by other means");
}

}  // namespace

std::string encode_raw_row(const Insert& insert, std::span<const RecordHeader> annotations) {
  std::string text(kFormat);
  add_name(text, "table", insert.relation->name);
  if (insert.root != nullptr) add_name(text, "root", *insert.root);
  for (std::size_t i = 0; i < insert.values.size(); ++i) {
    const Column& column = insert.relation->columns[i];
    const ColumnValue& value = insert.values[i];
    const bool null = value.state != ColumnValue::State::text;
    text += "column " + std::to_string(column.type_oid) + (null ? " null " : " text ") +
            std::to_string(column.name.size()) + ' ' +
            std::to_string(null ? 0 : value.text.size()) + '\n' + column.name + '\n';
    reserve_if_large(text, value.text);
    if (!null) text += value.text;
    text += '\n';
  }
  add_annotations(text, annotations);
  return text;
}

std::string encode_raw_row(const LogicalMessage& message,
                           std::span<const RecordHeader> annotations) {
  std::string text(kFormat);
  text += message.transactional ? "message " : "message-alone ";
  text += message.lsn.to_string() + ' ' + std::to_string(message.prefix.size()) + ' ' +
          std::to_string(message.content.size()) + '\n';
  text.append(message.prefix) += '\n';
  reserve_if_large(text, message.content);
  text.append(message.content) += '\n';
  add_annotations(text, annotations);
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
    auto taken = take_column(reader);
    if (!taken) return unreadable();
    relation_.columns.push_back(std::move(taken->column));
    values_.push_back(taken->value);
  }
  while (reader.take("header ")) {
    auto header = take_header(reader);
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

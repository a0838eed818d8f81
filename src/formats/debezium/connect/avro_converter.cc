#include "formats/debezium/connect/avro_converter.h"

#include <optional>

#include "base/large_buffers.h"
#include "formats/debezium/connect/avro_schema.h"
#include "formats/debezium/connect/avro_value.h"
#include "formats/debezium/property_word.h"

namespace outrider {
namespace {

enum class SubjectStrategy : std::uint8_t { topic, record, topic_record };

struct AvroSettings {
  bool is_key = false;
  bool registers = true;
  bool normalize = false;
  SubjectStrategy strategy = SubjectStrategy::topic;
  AvroFormat format;
};

class AvroConverter final : public Converter {
 public:
  AvroConverter(const AvroSettings& settings, SchemaIds& ids) : settings_(settings), ids_(ids) {}

  void set_topic(std::string_view topic) override { topic_ = topic; }

  Result<std::optional<std::string_view>> convert(const ConnectSchemaPtr& schema,
                                                  const ConnectValue& value) override {
    // Only a tombstone has no schema.
    if (schema == nullptr || (value.is_null() && schema->optional)) {
      return std::optional<std::string_view>();
    }
    if (!avro_ || schema != schema_) {
      OUTRIDER_TRY(avro_, to_avro_schema(*schema, settings_.format));
      schema_ = schema;
    }
    // Encode before calling the registry, so that no schema is registered for an unencodable row.
    bytes_.assign(kFrameBytes, '\0');
    OUTRIDER_TRY(put_avro_datum(*schema, value, bytes_));
    OUTRIDER_TRY(make_subject());
    using Kind = SchemaQuestion::Kind;
    OUTRIDER_TRY(const std::uint32_t id,
                 ids_.id_of({settings_.registers ? Kind::register_schema : Kind::look_up, subject_,
                             avro_->text, settings_.normalize}));
    frame_of(id).copy(bytes_.data(), kFrameBytes);
    return std::optional<std::string_view>(bytes_);
  }

  void release() override { release_if_large(bytes_); }

 private:
  Result<> make_subject() {
    subject_.clear();
    if (settings_.strategy != SubjectStrategy::record) subject_.append(topic_).append("-");
    if (settings_.strategy == SubjectStrategy::topic) {
      subject_ += settings_.is_key ? "key" : "value";
    } else if (avro_->record_name.empty()) {
      return fail(ErrorKind::poison, "the subject is to be named after a record, and this is none",
                  "use TopicNameStrategy, or place a column in the envelope", "NO_SUBJECT");
    } else {
      subject_ += avro_->record_name;
    }
    return {};
  }

  AvroSettings settings_;
  SchemaIds& ids_;
  std::string_view topic_;
  ConnectSchemaPtr schema_;  ///< The Connect schema from which the cached Avro schema was built.
  std::optional<AvroSchema> avro_;
  std::string subject_;
  std::string bytes_;
};

Result<SubjectStrategy> read_strategy(const DebeziumProperties& properties,
                                      const std::string& key) {
  const std::string package = "io.confluent.kafka.serializers.subject.";
  const std::optional<std::string> written = find_property(properties, key);
  if (!written) return SubjectStrategy::topic;
  const std::string_view name = trimmed(*written);
  if (name == package + "TopicNameStrategy") return SubjectStrategy::topic;
  if (name == package + "RecordNameStrategy") return SubjectStrategy::record;
  if (name == package + "TopicRecordNameStrategy") return SubjectStrategy::topic_record;
  return fail(
      ErrorKind::configuration,
      "Debezium property " + key + " names \"" + *written + "\", which is not known here",
      "use " + package + "TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy");
}

/// Rejects use.latest.version and use.schema.id. They make Confluent's converter encode with a
/// schema from the registry, which is not supported. They take effect only when auto-registration
/// is off.
Result<> refuse_foreign_schemas(const DebeziumProperties& properties, const std::string& prefix) {
  const std::string latest = prefix + ".use.latest.version";
  const std::string id = prefix + ".use.schema.id";
  OUTRIDER_TRY(const bool uses_latest, read_switch(properties, latest, false));
  if (!uses_latest && trimmed(find_property(properties, id).value_or("-1")) == "-1") return {};
  return fail(ErrorKind::configuration,
              "Debezium property " + (uses_latest ? latest : id) +
                  " writes events by another schema than their own, which is not done here",
              "remove it and register the events' own schema, or write Avro into the outbox and "
              "use schema_registry.framing");
}

}  // namespace

Result<std::unique_ptr<Converter>> make_avro_converter(const DebeziumProperties& properties,
                                                       const std::string& prefix, bool is_key,
                                                       SchemaIds& ids) {
  AvroSettings settings;
  settings.is_key = is_key;
  const auto is_on = [&](const char* name, bool spare) {
    return read_switch(properties, prefix + name, spare);
  };
  OUTRIDER_TRY(settings.registers, is_on(".auto.register.schemas", true));
  OUTRIDER_TRY(settings.normalize, is_on(".normalize.schemas", false));
  OUTRIDER_TRY(settings.format.connect_meta_data, is_on(".connect.meta.data", true));
  OUTRIDER_TRY(settings.format.scrub_names, is_on(".scrub.invalid.names", false));
  const std::string side = is_key ? ".key" : ".value";
  OUTRIDER_TRY(settings.strategy,
               read_strategy(properties, prefix + side + ".subject.name.strategy"));
  if (!settings.registers) OUTRIDER_TRY(refuse_foreign_schemas(properties, prefix));
  return std::unique_ptr<Converter>(std::make_unique<AvroConverter>(settings, ids));
}

}  // namespace outrider

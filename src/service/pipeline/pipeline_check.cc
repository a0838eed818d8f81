#include "service/pipeline/pipeline_check.h"

#include <optional>
#include <string>
#include <utility>

#include "config/secrets.h"
#include "core/route/record_mapper.h"
#include "postgres/client/conninfo.h"
#include "postgres/receipts/receipt_registry.h"
#include "service/pipeline/pipeline.h"
#include "service/pipeline/table_list_check.h"

namespace outrider {
namespace {

class PipelineChecker {
 public:
  explicit PipelineChecker(const PipelineConfig& config) : config_(config) {}

  PipelineCheck run() {
    rows();
    add(check_table_list(config_));
    add(check_receipts_option(config_));
    registry();
    dsn(config_.source.dsn, "source.dsn");
    dsn(config_.dead_letters.dsn, "dead_letters.dsn");
    dsn(config_.delivery.checkpoint_dsn, "delivery.checkpoint_dsn");
    driver_of(config_.sink()).check(config_, check_);
    return std::move(check_);
  }

 private:
  template <typename T>
  void add(Result<T> made) {
    if (!made) check_.problems.push_back(std::move(made).error());
  }

  // Validates the `outbox` and `route` sections separately, so that an error in one does not hide
  // an error in the other, and then together.
  void rows() {
    const std::size_t before = check_.problems.size();
    if (config_.route.router == RouterKind::native) {
      add(make_record_mapper(config_.outbox, {}));
      add(make_record_mapper({}, config_.route));
    }
    if (check_.problems.size() == before) {
      add(make_mapper(config_, WallTime{}));
    }
  }

  void registry() {
    const SchemaRegistryConfig& registry = config_.schema_registry;
    if (registry.url.empty()) {
      return;
    }
    add(connect_registry(registry, [&](const SecretText& secret) {
      const char* stand_in = &secret == &registry.url ? "http://registry" : "";
      return Result<std::string>(
          check_.resolved(secret, resolve_secret(secret)).value_or(stand_in));
    }));
  }

  void dsn(const SecretText& dsn, const char* name) {
    if (dsn.empty()) {
      return;
    }
    std::optional<std::string> conninfo = check_.resolved(dsn, resolve_conninfo(dsn));
    if (!conninfo && !only_references(dsn.raw)) {
      if (auto stand_in = resolve_with_stand_ins(dsn)) {
        conninfo = std::move(*stand_in);
      }
    }
    if (conninfo) {
      ConnectionOptions options;
      options.dsn_name = name;
      add(connection_parameters(*conninfo, options));
    }
  }

  const PipelineConfig& config_;
  PipelineCheck check_;
};

}  // namespace

PipelineCheck check_pipeline(const PipelineConfig& config) { return PipelineChecker(config).run(); }

}  // namespace outrider

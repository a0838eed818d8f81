// The NATS driver validates settings, creates the transport and runs doctor's checks. It is the
// only file of this sink that is compiled in a build without nats.c.
#include "config/secrets.h"
#include "config/sink_section.h"
#include "sinks/keyed/keyed_driver.h"
#include "sinks/nats/doctor.h"
#include "sinks/nats/nats_access.h"
#include "sinks/nats/nats_message.h"
#include "sinks/nats/nats_transport.h"

namespace outrider {
namespace {

class NatsDriver final : public KeyedDriver {
 public:
  std::string destination(const PipelineConfig& config) const override {
    return config.nats.servers.raw;
  }

#ifdef OUTRIDER_NATS_VERSION
  std::vector<Check> doctor_checks() const override { return list_nats_checks(); }
  std::vector<Check> run_doctor(const SinkQuestion& question) const override {
    return run_nats_checks(question);
  }
  std::string library_version() const override { return "nats.c " OUTRIDER_NATS_VERSION; }

 private:
  Result<> check_transport(const PipelineConfig& config) const override {
    const std::string& letters = config.dead_letters.topic;
    if (!letters.empty() && !is_nats_subject(letters)) {
      return fail(ErrorKind::configuration, "dead_letters.topic is not a subject",
                  kNatsSubjectHint);
    }
    for (const SecretText& secret : sink_section_of(config).secrets) {
      if (!resolve_secret(secret)) return {};
    }
    OUTRIDER_TRY(NatsAccess::of(config.nats));
    return {};
  }

  Result<std::unique_ptr<Transport>> make_transport(const SinkContext& context) const override {
    return make_nats_transport(context.loop, context.config.nats);
  }
#else
  std::vector<Check> doctor_checks() const override { return {}; }
  std::vector<Check> run_doctor(const SinkQuestion& /*question*/) const override { return {}; }
  std::string library_version() const override { return "nats.c not built in (no NATS sink)"; }

 private:
  Result<> check_transport(const PipelineConfig& /*config*/) const override {
    return fail(ErrorKind::configuration,
                "the section \"nats\" needs the library nats.c, which this build lacks",
                "use a release package or the image, or install libnats-dev and build again");
  }

  Result<std::unique_ptr<Transport>> make_transport(const SinkContext& context) const override {
    return fail(check_transport(context.config).error());
  }
#endif
};

}  // namespace

const SinkDriver& nats_driver() {
  static const NatsDriver driver;
  return driver;
}

}  // namespace outrider

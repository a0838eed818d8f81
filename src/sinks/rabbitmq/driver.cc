// The RabbitMQ driver validates settings, creates the transport and runs doctor's checks. It is the
// only file of this sink that is compiled in a build without rabbitmq-c.
#include "config/secrets.h"
#include "sinks/keyed/keyed_driver.h"

#ifdef OUTRIDER_RABBITMQ_VERSION
#include "sinks/rabbitmq/doctor.h"
#include "sinks/rabbitmq/rabbit_transport.h"
#endif

namespace outrider {
namespace {

class RabbitDriver final : public KeyedDriver {
 public:
  std::string destination(const PipelineConfig& config) const override {
    const RabbitMqConfig& rabbitmq = config.rabbitmq;
    return rabbitmq.hosts.raw + "\n" + rabbitmq.vhost + "\n" + rabbitmq.exchange;
  }

#ifdef OUTRIDER_RABBITMQ_VERSION
  std::vector<Check> doctor_checks() const override { return list_rabbitmq_checks(); }

  std::vector<Check> run_doctor(const SinkQuestion& question) const override {
    return run_rabbitmq_checks(question);
  }

  std::string library_version() const override { return "rabbitmq-c " OUTRIDER_RABBITMQ_VERSION; }

 private:
  Result<> check_transport(const PipelineConfig& config) const override {
    return check_rabbitmq_settings(config, resolve_secret);
  }

  Result<std::unique_ptr<Transport>> make_transport(const SinkContext& context) const override {
    return make_rabbitmq_transport(context.loop, context.config, resolve_secret, context.log);
  }
#else
  // A build without rabbitmq-c cannot check the broker. `outrider doctor` reports the missing
  // library in its configuration check instead.
  std::vector<Check> doctor_checks() const override { return {}; }
  std::vector<Check> run_doctor(const SinkQuestion& /*question*/) const override { return {}; }

  std::string library_version() const override {
    return "rabbitmq-c not built in (no RabbitMQ sink)";
  }

 private:
  Result<> check_transport(const PipelineConfig& /*config*/) const override {
    return fail(ErrorKind::configuration,
                "the section \"rabbitmq\" needs the library rabbitmq-c, which this build lacks",
                "use a release package or the image, or install librabbitmq-dev and build again");
  }

  Result<std::unique_ptr<Transport>> make_transport(const SinkContext& context) const override {
    return fail(check_transport(context.config).error());
  }
#endif
};

}  // namespace

const SinkDriver& rabbitmq_driver() {
  static const RabbitDriver driver;
  return driver;
}

}  // namespace outrider

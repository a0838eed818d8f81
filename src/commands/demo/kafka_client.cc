#include "commands/demo/kafka_client.h"

#include <array>

namespace outrider::demo {

Result<KafkaHandle> make_quiet_client(rd_kafka_type_t type,
                                      const std::map<std::string, std::string>& properties) {
  std::array<char, 256> text{};
  ConfHandle conf(rd_kafka_conf_new());
  rd_kafka_conf_set_log_cb(conf.get(), nullptr);
  for (const auto& [name, value] : properties) {
    if (rd_kafka_conf_set(conf.get(), name.c_str(), value.c_str(), text.data(), text.size()) !=
        RD_KAFKA_CONF_OK) {
      return fail(ErrorKind::configuration, text.data());
    }
  }
  KafkaHandle client(rd_kafka_new(type, conf.get(), text.data(), text.size()));
  if (client == nullptr) return fail(ErrorKind::configuration, text.data());
  static_cast<void>(conf.release());  // rd_kafka_new() took ownership of the configuration.
  return client;
}

}  // namespace outrider::demo

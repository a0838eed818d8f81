// The options of the section `nats`, in the order of the documentation.
#include "config/sink_options.h"

namespace outrider {
namespace {

constexpr Section kNatsSections[] = {{"pipelines[].nats", "See [NATS](../guides/sinks/nats.md)."}};

const Option kNatsOptions[] = {
    {PIPELINE_OPTION(nats.servers),
     "Servers, tried in turn: `host`, `nats://host:4222` or `tls://host`, with commas or as a "
     "list.",
     {.required = true, .commas = true}},
    {PIPELINE_OPTION(nats.username), "User that the relay logs in as.", {.may_be_empty = true}},
    {PIPELINE_OPTION(nats.password),
     "Password for `username`. Write it as `${env:NAME}` or `${file:/path}`.",
     {.may_be_empty = true, .hidden = true}},
    {PIPELINE_OPTION(nats.token), "Token to log in with.", {.may_be_empty = true, .hidden = true}},
    {PIPELINE_OPTION(nats.nkey), "Public nkey to log in with, `U…`.", {.may_be_empty = true}},
    {PIPELINE_OPTION(nats.jwt), "User JWT to log in with.", {.may_be_empty = true, .hidden = true}},
    {PIPELINE_OPTION(nats.seed),
     "Private seed, `SU…`, for a login with `nkey` or `jwt`.",
     {.may_be_empty = true, .hidden = true}},
    {PIPELINE_OPTION(nats.credentials_file),
     "A `.creds` file to log in with.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(nats.ca_file),
     "PEM file of further authorities to trust.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(nats.certificate_file),
     "PEM file of the client certificate.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(nats.key_file),
     "PEM file of the client certificate's private key, which must not be encrypted. Empty: the "
     "key is in certificate_file.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(nats.domain),
     "JetStream domain of the streams, if the servers are leaf nodes. Empty: the server's own.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(nats.inbox_prefix),
     "Prefix of the subjects on which acknowledgements arrive. The user must be allowed to "
     "subscribe below it.",
     {.advanced = true}},
    {PIPELINE_OPTION(nats.key_header),
     "Header that carries the record's key. Empty: the key is not sent.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(nats.id_header),
     "Header whose value is sent as `Nats-Msg-Id`. The stream drops an event that repeats a value "
     "within its duplicate window. Empty: the relay makes an id that only a replay repeats.",
     {.may_be_empty = true}},
    {PIPELINE_OPTION(nats.tombstones), "Send a record without a value as an empty message.", {}},
    {PIPELINE_OPTION(nats.in_flight_max),
     "Most messages that may await an acknowledgement at once. Each key has at most one.",
     {.min = 1, .max = 8'192, .advanced = true}},
    {PIPELINE_OPTION(nats.timeout_ms),
     "Timeout of a connection or acknowledgement. It grows on a slow link.",
     {.min = 100, .max = kHourMs, .advanced = true}},
};

}  // namespace

SinkOptions nats_options() { return {kNatsSections, kNatsOptions, nullptr}; }

}  // namespace outrider

// Turns the events of orders into stored mails, or sends those. Run any number of each.
//
// Usage: mail_service consume DSN KAFKA [BATCH], or mail_service send DSN COMMAND
#include <outrider/client/inbox.h>

#include <chrono>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <iostream>
#include <string>
#include <thread>

#include "mails.h"

namespace {

constexpr std::chrono::milliseconds kIdle{200};

volatile std::sig_atomic_t stopping = 0;

void consume(const char* dsn, const char* brokers, std::size_t batch) {
  outrider::InboxOptions options;
  options.dsn = dsn;
  options.consumer = "mail-service";
  options.topics = {"outbox.event.order"};
  // The partitions of a process that is killed go to another after the session's timeout.
  options.kafka = {{"bootstrap.servers", brokers}, {"session.timeout.ms", "10000"}};
  options.park_keys = false;  // A mail is worth sending even if the one before it has failed.
  options.batch_events_max = batch;
  outrider::Inbox inbox(options, shop::mail_handlers());
  while (stopping == 0) inbox.work(kIdle);
}

/// The command gets the mail from its environment, never as text of a shell.
bool run_with_mail(const char* command, const shop::Mail& mail) {
  setenv("MAIL_ID", mail.id.c_str(), 1);
  setenv("MAIL_TO", mail.recipient.c_str(), 1);
  setenv("MAIL_SUBJECT", mail.subject.c_str(), 1);
  setenv("MAIL_BODY", mail.body.c_str(), 1);
  std::FILE* running = popen(command, "w");
  return running != nullptr && pclose(running) == 0;
}

void send_mails(const char* dsn, const char* command) {
  pqxx::connection database(dsn);
  const auto provider = [command](const shop::Mail& mail) { return run_with_mail(command, mail); };
  while (stopping == 0) {
    if (!shop::send_next_mail(database, provider)) std::this_thread::sleep_for(kIdle);
  }
}

}  // namespace

int main(int count, char** arguments) try {
  for (const int number : {SIGTERM, SIGINT}) std::signal(number, [](int) { stopping = 1; });
  const std::string job = count >= 4 ? arguments[1] : "";
  if (job == "consume") {
    consume(arguments[2], arguments[3], count > 4 ? std::stoul(arguments[4]) : 100);
  } else if (job == "send") {
    send_mails(arguments[2], arguments[3]);
  } else {
    std::cerr << "usage: mail_service consume DSN KAFKA [BATCH] | send DSN COMMAND\n";
    return 64;
  }
  return 0;
} catch (const std::exception& error) {
  std::cerr << "mail_service: " << error.what() << '\n';  // The supervisor starts it again.
  return 1;
}

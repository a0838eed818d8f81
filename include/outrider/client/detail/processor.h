// Processor: lets events take effect once, in one transaction with their ids in the inbox table.
//
// It knows nothing of Kafka or of retries. Thread: the inbox's. Whatever a handler or the database
// throws passes through, after a rollback.
#pragma once

#include <chrono>
#include <exception>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "outrider/client/detail/database.h"
#include "outrider/client/detail/dispatcher.h"
#include "outrider/client/detail/failure.h"
#include "outrider/client/detail/id_table.h"
#include "outrider/client/detail/letter_table.h"

namespace outrider::client_detail {

class Processor {
 public:
  template <typename LibrarySession>
  Processor(const std::string& dsn, const std::string& consumer,
            BasicInboxHandlers<LibrarySession> handlers)
      : dispatcher_(std::move(handlers)),
        database_(std::make_shared<Database>(inbox_settings(dsn, consumer), dispatcher_.session(),
                                             dispatcher_.connect_hook())),
        ids_(*database_, consumer),
        letters_(session(), consumer) {}

  /// Whether an event whose key has a letter is stored behind it.
  void park_keys(bool parks) { parks_keys_ = parks; }

  /// Returns what became of each event, once all are committed. The only dead letters that it makes
  /// are of events that may or may not be duplicates.
  std::vector<InboxDisposition> process(const std::vector<InboxEvent>& events,
                                        std::chrono::milliseconds lock_timeout = kLockTimeout) {
    std::vector<InboxDisposition> results(events.size(), InboxDisposition::ignored);
    database_->enter(Stage::checking);
    std::vector<Claim> claims;
    for (const InboxEvent& event : events) {
      if (!dispatcher_.ignores(event)) claims.push_back(claim_of(event));
    }
    if (claims.empty()) return results;
    database_->guarded([&] {
      database_->begin(lock_timeout);
      ids_.claim(claims, parks_keys_);
      const bool is_guarded = claims.size() > 1;
      if (is_guarded) session().query(kCommitGuard, {});
      for (auto claim = claims.begin(); claim != claims.end(); ++claim) {
        results[static_cast<std::size_t>(claim->event - events.data())] = apply(*claim);
        if (claim->doubt != nullptr) park_followers(claim, claims.end());
      }
      if (is_guarded) session().query("CLOSE outrider_commit_guard", {});
      session().commit();
    });
    return results;
  }

  /// Stores the event as a dead letter together with its id, and returns that id as it is stored.
  /// Returns nothing if the event is known, because another process has dealt with it meanwhile.
  std::optional<std::string> set_aside(const InboxEvent& event, const Failure& failure,
                                       int attempts, bool is_held) {
    const LetterNotes notes{"", dispatcher_.likely_type_of(event), &failure, attempts, is_held};
    std::optional<Claim> claim;
    database_->enter(Stage::checking);
    database_->attempt([&] { claim = claim_of(event); });
    try {
      if (claim) return store_with_id(*claim, notes);
    } catch (const std::exception& error) {
      if (!is_due_to_the_id(session().describe(error).sqlstate())) throw;
    }
    return store_with_id(claim_by_place(event), notes);
  }

  /// Runs the handler of a letter that has been taken within a transaction.
  void handle_letter(const InboxEvent& event, std::chrono::milliseconds lock_timeout) {
    if (lock_timeout != kLockTimeout) database_->change_lock_timeout(lock_timeout);
    database_->enter(Stage::handling);
    dispatcher_.handle(event);
  }

  const Dispatcher& dispatcher() const { return dispatcher_; }
  const std::shared_ptr<Database>& database() const { return database_; }
  IdTable& ids() { return ids_; }
  LetterTable& letters() { return letters_; }

 private:
  using ClaimAt = std::vector<Claim>::iterator;

  /// A handler's own COMMIT would store the ids of events that have not been handled yet. COMMIT
  /// runs the query of a held cursor, so it fails while this one is open.
  static constexpr const char* kCommitGuard =
      "DECLARE outrider_commit_guard CURSOR WITH HOLD FOR SELECT 1 / (0 * pg_catalog.random())";

  Session& session() { return database_->session(); }

  Claim claim_of(const InboxEvent& event) const {
    Claim claim{&event, dispatcher_.own_identity_of(event), true};
    if (claim.identity.empty()) {
      if (event.id.empty()) throw std::runtime_error("the record has no header \"id\"");
      claim = claim_by_id(event);
    }
    if (claim.identity.find('\0') != std::string::npos) {
      throw std::runtime_error("the record's id contains a NUL byte");
    }
    return claim;
  }

  InboxDisposition apply(const Claim& claim) {
    if (claim.is_duplicate) return InboxDisposition::duplicate;
    if (claim.doubt == nullptr && !claim.is_parked) {
      database_->enter(Stage::handling);
      dispatcher_.handle(*claim.event);
      return InboxDisposition::processed;
    }
    database_->enter(Stage::noting);
    store(claim, {"", dispatcher_.likely_type_of(*claim.event)});
    return claim.doubt != nullptr ? InboxDisposition::dead_letter : InboxDisposition::parked;
  }

  /// The table was asked for parked keys before this letter was stored.
  void park_followers(ClaimAt letter, ClaimAt end) const {
    const InboxEvent& first = *letter->event;
    if (!parks_keys_ || !first.key) return;
    for (auto later = letter + 1; later != end; ++later) {
      later->is_parked |= later->event->topic == first.topic && later->event->key == first.key;
    }
  }

  /// A doubt replaces any other failure, since only a person may have such an event take effect.
  void store(const Claim& claim, LetterNotes notes) {
    const Failure doubt{claim.doubt != nullptr ? claim.doubt : "", ""};
    if (claim.doubt != nullptr) notes = {"", notes.type, &doubt, 1};
    notes.identity = claim.identity;
    letters_.store(*claim.event, notes, parks_keys_);
  }

  std::optional<std::string> store_with_id(const Claim& claim, const LetterNotes& notes) {
    std::vector<Claim> claims = {claim};
    database_->transact([&] {
      ids_.claim(claims, false);
      if (!claims[0].is_duplicate) store(claims[0], notes);
    });
    return claims[0].is_duplicate ? std::nullopt : std::optional(claims[0].identity);
  }

  Dispatcher dispatcher_;
  std::shared_ptr<Database> database_;  ///< Shared with the progress, which may outlive the inbox.
  IdTable ids_;
  LetterTable letters_;
  bool parks_keys_ = false;
};

}  // namespace outrider::client_detail

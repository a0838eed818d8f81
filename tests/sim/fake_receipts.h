// The outbox table, the tables of the receipts and the clean-up, as the simulated database has
// them.
//
// The ledger and the rule of the clean-up are the real ones. Some rows are hidden from the stream,
// and nothing tells the relay so. No row may get a receipt or be deleted unless it is durable, and
// in the end the table must hold no row that is.
#pragma once

#include <map>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "core/ports/receipt_store.h"
#include "sim/invariants.h"

namespace outrider::sim {

struct Database;

struct ReceiptTables {
  struct Pipeline {
    Lsn position;
    std::uint32_t timeline = 1;
    std::string writer = {};
  };
  struct Write {
    Lsn at;  ///< The end of the WAL then.
    Pipeline before;
    std::vector<std::string> new_receipts;
  };

  std::map<std::string, Lsn> outbox;  ///< The commit position of each row, by its id.
  std::set<std::string> sent;
  std::set<std::string> earlier;
  Pipeline pipeline;
  std::vector<Write> writes;
  /// These rows may have been sent without getting a receipt, and the slot cannot replay them.
  std::set<std::string> unreplayable;
  MonoTime down_until{};

  /// A failover keeps only what was written before `fork`.
  void lose_from(Lsn fork);
  /// No relay will send the rows before `slot` again, or knows whether they were sent.
  void skip_to(Lsn slot);
  void clean_up(Invariants& invariants);
  void expect_no_delivered_row(Invariants& invariants) const;
};

class FakeReceipts final : public ReceiptStore {
 public:
  FakeReceipts(std::mt19937_64& random, Database& database, Invariants& invariants)
      : random_(random), db_(database), invariants_(invariants) {}

  void open(const SlotIdentity& identity, Now now) override;
  const StoredReceipts& loaded() const override { return loaded_; }
  void claim(std::string_view writer, bool anew) override;
  void withdraw() override;
  State state() const override { return state_; }
  bool identify(const Insert& insert, std::string& row) override;
  void add(std::string_view row) override;
  void forgo(std::string_view /*row*/) override { invariants_.breach("a receipt is forgone"); }
  void save(Lsn position, std::uint64_t events, SaveMode mode) override;
  Lsn durable() const override { return durable_; }
  bool is_full() const override { return pending_.size() >= kPendingMax; }
  bool has_unwritten() const override { return !pending_.empty(); }
  Result<> drive(Now now) override;
  std::optional<MonoTime> deadline() const override { return std::nullopt; }

  /// The server that the stream came from is gone, and the next one refuses this claim.
  void server_replaced() { is_superseded_ = true; }

 private:
  static constexpr std::size_t kPendingMax = 30;

  void write();

  std::mt19937_64& random_;
  Database& db_;
  Invariants& invariants_;
  State state_ = State::closed;
  StoredReceipts loaded_;
  std::string writer_;
  bool is_claimed_ = false;
  bool anew_ = false;
  bool is_superseded_ = false;
  std::vector<std::string> pending_;
  Lsn wanted_;
  Lsn durable_;
};

}  // namespace outrider::sim

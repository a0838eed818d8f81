// ReceiptStore is the interface that records which rows were sent, together with the exact position
// up to which every streamed row has its receipt (docs/reference/receipts.md).
//
// A receipt is true whoever holds the slot, so the store keeps writing those that it has after
// withdraw(). A position is written only between claim() and withdraw(). The store retries a failed
// write by itself. An error from drive() means that the relay must acquire the slot again.
// Thread: loop; nothing blocks.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "core/model/change.h"
#include "core/ports/checkpoint_store.h"

namespace outrider {

struct StoredReceipts {
  /// The receipts have to begin anew, because something else may have sent rows.
  bool is_interrupted = false;
  Lsn position;  ///< Invalid if there is none for this cluster.
  /// The position was written before a promotion, which may have lost later ones.
  bool predates_promotion = false;
  /// The receipts were written with other tables or another filter.
  bool selection_differs = false;
  /// A relay has found the slot lost since the position was stored, and may have replaced it.
  bool slot_was_lost = false;
  std::string writer = {};  ///< The process that has claimed them last.
};

class ReceiptStore : public Pollable {
 public:
  enum class State : std::uint8_t {
    closed,
    busy,    ///< open() or claim() is under way.
    loaded,  ///< loaded() is valid, and claim() comes next.
    open,
    unused,  ///< The database has no receipts for this pipeline.
  };

  /// Called at the start of each stream.
  virtual void open(const SlotIdentity& identity, Now now) = 0;
  virtual const StoredReceipts& loaded() const = 0;
  /// Makes `writer` the only relay that may store a position. With `anew`, the rows that lack a
  /// receipt now are no longer owed.
  virtual void claim(std::string_view writer, bool anew) = 0;
  virtual void withdraw() = 0;
  virtual State state() const = 0;

  /// Sets `row` to bytes that identify the inserted row. Returns false if its table has to be
  /// looked up first; the caller then asks again in a later turn.
  virtual bool identify(const Insert& insert, std::string& row) = 0;
  /// The row's record or dead letter is durable.
  virtual void add(std::string_view row) = 0;
  /// The row passes without a receipt, so the receipts of its table have to begin anew.
  virtual void forgo(std::string_view row) = 0;
  /// Every streamed row before `position` was added. `events` counts all that were ever flushed,
  /// which paces the writes; SaveMode::exact writes at once.
  virtual void save(Lsn position, std::uint64_t events, SaveMode mode) = 0;

  /// The same for the last stream, which has ended. It takes effect only if the server still has
  /// all that was stored for that stream.
  virtual void save_after_stream(Lsn /*position*/) {}
  /// Sent rows have lost their receipts, so no present row may be sent from its table unasked.
  virtual void hold_present_rows() {}
  /// The stored position, beyond which the slot must not be confirmed.
  virtual Lsn durable() const = 0;
  /// The caller should add no more rows for now.
  virtual bool is_full() const = 0;
  virtual bool has_unwritten() const = 0;
};

}  // namespace outrider

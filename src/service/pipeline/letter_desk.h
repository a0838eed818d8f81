// LetterDesk: one DeadLetterReader for two users, the core and the commands of operators.
//
// A place does one fetch at a time. Each user has a seat that looks like the place itself; fetches
// of the two seats are queued, everything else passes through. Neither seat sees the other's
// letters. Owns nothing but at most one fetched batch a seat.
// Outlived by the place. Thread: loop.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/ports/dead_letter_store.h"

namespace outrider {

class LetterDesk {
 public:
  explicit LetterDesk(DeadLetterReader& place);
  LetterDesk(const LetterDesk&) = delete;
  LetterDesk& operator=(const LetterDesk&) = delete;

  DeadLetterReader& for_core() { return core_; }
  DeadLetterReader& for_commands() { return commands_; }

  /// Each turn, after the place was driven.
  void drive(Now now);

 private:
  class Seat final : public DeadLetterReader {
   public:
    explicit Seat(LetterDesk& desk) : desk_(desk) {}

    bool ready() const override;
    bool names_rows() const override;
    bool remembers_discards() const override { return desk_.place_.remembers_discards(); }
    void fetch(const DeadLetterFilter& filter, std::int64_t after, std::uint32_t count,
               Now now) override;
    std::optional<std::vector<StoredLetter>> take_fetched() override;
    void resolve(const RetryOutcome& outcome, Now now) override;
    void discard(std::int64_t number, Now now) override;
    std::size_t unresolved() const override;
    Trouble trouble() const override;

   private:
    friend class LetterDesk;
    struct Wish {
      DeadLetterFilter filter;
      std::int64_t after = 0;
      std::uint32_t count = 0;
    };

    LetterDesk& desk_;
    std::optional<Wish> wish_;
    std::optional<std::vector<StoredLetter>> fetched_;
  };

  /// Take what the place has read, then begin the next fetch that is wished for.
  void serve();

  DeadLetterReader& place_;
  Seat core_{*this};
  Seat commands_{*this};
  Seat* reading_ = nullptr;  ///< Whose fetch is under way.
  Now now_{};
};

}  // namespace outrider

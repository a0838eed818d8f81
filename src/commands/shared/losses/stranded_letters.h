// The dead letters that a pipeline has stored under the system identifier of a former server.
//
// The relay neither lists nor retries them, and their keys are not parked. The statements need only
// the relay's grants. Blocks.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "config/config.h"
#include "core/ports/position.h"
#include "postgres/client/sql_session.h"

namespace outrider {

class StrandedLetters {
 public:
  /// `former`: the system identifier of the last server, if it is known. A table at
  /// dead_letters.dsn may serve other servers too, so only that one's letters count there.
  static Result<StrandedLetters> find(SqlSession& source, const PipelineConfig& pipeline,
                                      const SlotIdentity& here, const std::string& former);

  std::int64_t letters() const { return letters_; }
  std::int64_t parked_keys() const { return parked_keys_; }

  /// `committed` is the former server's checkpoint, which may name a letter that was sent again.
  Result<> move(const ResumePoint& committed) const;

 private:
  std::unique_ptr<SqlSession> own_session_;
  SqlSession* session_ = nullptr;
  std::string system_id_;
  std::string condition_;
  std::int64_t letters_ = 0;
  std::int64_t parked_keys_ = 0;
};

}  // namespace outrider

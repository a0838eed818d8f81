// A SchemaIds that notes each question and gives the answer that it was told.
#pragma once

#include <string>
#include <vector>

#include "core/route/schema_ids.h"

namespace outrider {

struct FakeIds final : SchemaIds {
  struct Asked {
    SchemaQuestion::Kind kind;
    std::string subject;
    std::string text;
    bool normalize;
  };

  Result<std::uint32_t> id_of(const SchemaQuestion& question) override {
    asked.push_back({question.kind, std::string(question.subject), std::string(question.text),
                     question.normalize});
    return answer;
  }

  Result<std::uint32_t> answer = 0x01020304U;
  std::vector<Asked> asked;
};

}  // namespace outrider

// The status page: the files of page/ as they are in the binary (see CMakeLists.txt).
//
// One page without outside resources; it holds no figure, and reads /status each second in the
// browser. "{{nonce}}" in it stands for the number that its policy lets run. Thread: any.
#pragma once

#include <string_view>

namespace outrider {

extern const std::string_view kStatusPage;

}  // namespace outrider

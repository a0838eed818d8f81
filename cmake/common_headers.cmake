# The libraries' headers that nearly every module includes.
set(OUTRIDER_COMMON_HEADERS
    <algorithm> <array> <charconv> <chrono> <deque> <functional> <map> <memory> <optional> <set>
    <span> <string> <unordered_map> <variant> <vector> <fmt/format.h>)

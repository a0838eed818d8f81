#include "service/admin/graph_history.h"

#include <gtest/gtest.h>

namespace outrider {
namespace {

std::string points_after(const GraphHistory& history, int second) {
  JsonWriter json;
  history.append_to(json, std::chrono::seconds(second));
  return json.json();
}

TEST(GraphHistory, APointTellsWhatHappenedSinceTheOneBefore) {
  GraphHistory history;
  history.add({std::chrono::seconds(2), 100, {100}, 1.5}, 10);
  history.add({std::chrono::seconds(3), 100, {100}, 0}, 10);
  history.count_from(std::chrono::seconds(19));
  history.add({std::chrono::seconds(20), 1, {}, 0}, 10);
  EXPECT_EQ(points_after(history, 0),
            "[[2000,3000,500,990,1500],[3000,0,500,990,0],[20000,60,null,null,0]]");
  EXPECT_EQ(points_after(history, 20), "[]");
}

TEST(GraphHistory, IsLimitedInPointsAndInTime) {
  GraphHistory history;
  for (int i = 1; i <= 5; ++i) history.add({std::chrono::seconds(i)}, 2);
  EXPECT_EQ(points_after(history, 0), "[[4000,0,null,null,0],[5000,0,null,null,0]]");
  history.add({std::chrono::seconds(400)}, 10);
  EXPECT_EQ(points_after(history, 0), "[[400000,0,null,null,0]]");
}

}  // namespace
}  // namespace outrider

#include "libkv/api/monitoring/metrics_renderer.h"

#include <gtest/gtest.h>

#include <vector>

#include "libraft/base/waiting.h"

namespace kv::api {
namespace {

using Page = std::shared_ptr<const std::string>;

TEST(MetricsRenderer, RequestsThatWaitTogetherShareTheNextPage) {
  raft::Latch first_started(1);
  raft::Latch others_wait(1);
  int rendered = 0;  // used on the thread, and after it has ended
  std::vector<Page> pages;
  {
    MetricsRenderer renderer([&] {
      if (++rendered == 1) {
        first_started.count_down();
        others_wait.wait();
      }
      return std::to_string(rendered);
    });
    const auto add = [&](const Page& page) { pages.push_back(page); };
    ASSERT_TRUE(renderer.request(add));
    first_started.wait();
    for (std::size_t i = 0; i < kPageRequestsMax; ++i) ASSERT_TRUE(renderer.request(add));
    EXPECT_FALSE(renderer.request(add)) << "too many are waiting";
    others_wait.count_down();
  }
  EXPECT_EQ(rendered, 2);
  ASSERT_EQ(pages.size(), 1 + kPageRequestsMax);
  EXPECT_EQ(*pages[0], "1");
  EXPECT_EQ(*pages[1], "2") << "a page must not be older than the request";
  EXPECT_EQ(pages[1], pages.back());
}

}  // namespace
}  // namespace kv::api

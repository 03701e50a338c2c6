#include "libkv/gateway/websocket_frames.h"

#include "libraft/base/check.h"
#include "tests/fuzz/target.h"
#include "tests/unit/gateway/client_frames.h"

namespace fuzz {

/// What a client sends after the handshake. The result must not depend on the pieces in which it arrives.
const Target kWebSocketFrames{
    .name = "websocket_frames",
    .parse =
        [](std::string_view input) {
          using namespace kv::gateway;
          const ClientInput whole = kv::gateway::FrameReader().read(input);
          RAFT_CHECK(whole.text.size() <= input.size());
          for (const std::string& ping : whole.pings) RAFT_CHECK(ping.size() <= kControlPayloadBytesMax);

          kv::gateway::FrameReader reader;
          ClientInput joined;
          for (std::size_t i = 0; i < input.size(); ++i) {
            const ClientInput piece = reader.read(input.substr(i, 1));
            joined.text += piece.text;
            joined.pings.insert(joined.pings.end(), piece.pings.begin(), piece.pings.end());
            if (piece.close) joined.close = piece.close;
          }
          RAFT_CHECK(joined.text == whole.text);
          RAFT_CHECK(joined.pings == whole.pings);
          RAFT_CHECK(joined.close == whole.close);
        },
    .corpus =
        [] {
          namespace frames = kv::gateway::test;
          using frames::client_frame;
          return std::vector<std::string>{
              client_frame(frames::kWholeText, R"({"ID":"7"})") + frames::client_close(1000, "done"),
              client_frame(frames::kFirstFragment, "{") + client_frame(frames::kPing, "ping") +
                  client_frame(frames::kMiddleFragment, std::string(200, ' ')) +
                  client_frame(frames::kPong, "") + client_frame(frames::kLastFragment, "}"),
              client_frame(frames::kWholeBinary, std::string(65536, 'x')).substr(0, 100)};
        },
};

}  // namespace fuzz

#include <zlib.h>

#include <algorithm>

#include "libkv/rpc/grpc/grpc_frame.h"
#include "libkv/rpc/grpc/grpc_headers.h"
#include "libkv/rpc/grpc/gzip.h"
#include "libkv/rpc/http/request_head.h"
#include "libraft/base/check.h"
#include "tests/fuzz/target.h"

namespace fuzz {
namespace {

constexpr std::size_t kMessageBytesMax = 1U << 20U;

/// Reads the messages in a stream that arrives in pieces.
void read_grpc_messages(std::string_view input, std::size_t piece_bytes) {
  kv::rpc::FrameReader reader(kMessageBytesMax);
  for (; !input.empty(); input.remove_prefix(std::min(piece_bytes, input.size()))) {
    std::string_view piece = input.substr(0, piece_bytes);
    for (;;) {
      const auto frame = reader.next(piece);
      if (frame.kind == kv::rpc::FrameReader::Kind::kNeedMore) break;
      if (frame.kind != kv::rpc::FrameReader::Kind::kMessage) return;
      if (!frame.compressed) continue;
      const auto inflated = kv::rpc::gunzip(frame.message, kMessageBytesMax);
      RAFT_CHECK(!inflated || inflated->size() <= kMessageBytesMax);
    }
  }
}

/// Reads lines with a name and a value as the headers of a request.
void read_grpc_headers(std::string_view input) {
  kv::rpc::RequestHead head;
  head.reset();
  while (!input.empty()) {
    const std::string_view line = input.substr(0, input.find('\n'));
    input.remove_prefix(std::min(line.size() + 1, input.size()));
    const std::size_t space = std::min(line.find(' '), line.size());
    head.add(line.substr(0, space), line.substr(std::min(space + 1, line.size())));
  }
  static_cast<void>(head.malformed());
  static_cast<void>(head.fault());
}

std::string gzipped(std::string_view text) {
  constexpr int kGzipFormat = 16 + MAX_WBITS;
  z_stream stream{};
  deflateInit2(&stream, Z_BEST_COMPRESSION, Z_DEFLATED, kGzipFormat, 8, Z_DEFAULT_STRATEGY);
  std::string out(deflateBound(&stream, text.size()), '\0');
  stream.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(text.data()));
  stream.avail_in = static_cast<uInt>(text.size());
  stream.next_out = reinterpret_cast<Bytef*>(out.data());
  stream.avail_out = static_cast<uInt>(out.size());
  deflate(&stream, Z_FINISH);
  out.resize(stream.total_out);
  deflateEnd(&stream);
  return out;
}

std::string grpc_message(std::string_view message, bool compressed) {
  const auto prefix = kv::rpc::frame_prefix(message.size());
  std::string out(prefix.data(), prefix.size());
  out[0] = compressed ? 1 : 0;
  return out.append(message);
}

}  // namespace

/// The messages and headers of gRPC calls.
const Target kGrpcMessages{
    .name = "grpc_messages",
    .parse =
        [](std::string_view input) {
          read_grpc_messages(input, input.size());
          read_grpc_messages(input, 3);
          read_grpc_headers(input);
          static_cast<void>(kv::rpc::parse_timeout(input));
          RAFT_CHECK(kv::rpc::percent_decode(kv::rpc::percent_encode(input)) == input);
          static_cast<void>(kv::rpc::percent_decode(input));
        },
    .corpus =
        [] {
          return std::vector<std::string>{
              grpc_message("first", false) + grpc_message("", false) + grpc_message("third", false),
              grpc_message(gzipped(std::string(10000, 'x')), true),
              ":method POST\n:scheme http\n:path /etcdserverpb.KV/Range\ncontent-type application/grpc\n"
              "te trailers\ngrpc-timeout 10S\ngrpc-encoding gzip\nname-bin YWJj,YQ\ntoken a.b\n",
              "99999999H", "100%25 %e2%82%ac"};
        },
};

}  // namespace fuzz

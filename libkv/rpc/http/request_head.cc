#include "libkv/rpc/http/request_head.h"

#include <algorithm>
#include <utility>

#include "libkv/rpc/grpc/grpc_headers.h"
#include "libraft/base/base64.h"
#include "libraft/base/text.h"
#include "libraft/base/units.h"

namespace kv::rpc {
namespace {

constexpr std::size_t kHeaderOverheadBytes = 32;  // RFC 9113 section 6.5.2

constexpr std::string_view kTokenSymbols = "!#$%&'*+-.^_`|~";

/// Names must be tokens without upper case letters (RFC 9113 section 8.2.1).
bool is_field_name(std::string_view name) {
  return !name.empty() && std::ranges::all_of(name, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || kTokenSymbols.contains(c);
  });
}

/// Values must not contain control characters other than tabs.
bool is_field_value(std::string_view value) {
  return std::ranges::all_of(value, [](char c) {
    const auto byte = static_cast<unsigned char>(c);
    return (byte >= 0x20 && byte != 0x7F) || byte == '\t';
  });
}

/// Headers of HTTP/1.1 that HTTP/2 forbids (RFC 9113 section 8.2.2).
bool is_connection_specific(std::string_view name) {
  return name == "connection" || name == "keep-alive" || name == "proxy-connection" || name == "upgrade" ||
         name == "transfer-encoding";
}

}  // namespace

void RequestHead::add(std::string_view name, std::string_view value) {
  bytes_ += name.size() + value.size() + kHeaderOverheadBytes;
  if (too_large()) return;
  if (name.starts_with(':')) return add_pseudo(name, value);
  regular_seen_ = true;
  if (!add_reserved(name, value)) add_metadata(name, value);
}

void RequestHead::mark_seen(Pseudo pseudo) {
  if ((pseudo_seen_ & pseudo) != 0) malformed_ = true;
  pseudo_seen_ |= pseudo;
}

void RequestHead::add_pseudo(std::string_view name, std::string_view value) {
  if (regular_seen_) malformed_ = true;
  if (name == ":path") {
    mark_seen(kPath);
    if (value.empty() || !is_field_value(value)) malformed_ = true;
    path_ = value;
  } else if (name == ":method") {
    mark_seen(kMethod);
    method_ = value;
    if (!is_post() && !is_field_name(raft::lower_case(method_))) malformed_ = true;
  } else if (name == ":scheme") {
    mark_seen(kScheme);
  } else if (name == ":authority") {
    mark_seen(kAuthority);
    if (!is_field_value(value)) malformed_ = true;
    authority_ = value;
  } else {
    malformed_ = true;
  }
}

void RequestHead::add_metadata(std::string_view name, std::string_view value) {
  if (!is_field_name(name) || !is_field_value(value) || is_connection_specific(name)) {
    malformed_ = true;
    return;
  }
  if (name.ends_with("-bin")) return add_binary(name, value);
  metadata_.emplace_back(name, value);
}

/// Returns true for headers that are defined by HTTP or gRPC. They are not part of the metadata.
bool RequestHead::add_reserved(std::string_view name, std::string_view value) {
  if (name == "te") {
    if (value != "trailers") malformed_ = true;
  } else if (name == "content-type") {
    is_grpc_ = value.starts_with("application/grpc");
    if (!is_grpc_) content_type_ = value;
  } else if (name == "grpc-timeout") {
    if (!is_grpc_) timeout_text_ = value;
    timeout_ = parse_timeout(value);
    if (!timeout_) fault_ = "malformed grpc-timeout: \"" + std::string(value) + "\"";
  } else if (name == "grpc-encoding") {
    encoding_ = value;
  } else if (name == "content-length") {
    const auto length = raft::parse_number<std::uint64_t>(value);
    if (!length || (content_length_ && content_length_ != length)) has_bad_length_ = true;
    content_length_ = length;
  } else {
    return name == "user-agent" || name == "accept-encoding" || name == "grpc-message-type" ||
           name == "grpc-accept-encoding";
  }
  return true;
}

/// A header may contain several binary values, separated by commas (gRPC over HTTP/2, "Custom-Metadata").
void RequestHead::add_binary(std::string_view name, std::string_view value) {
  while (true) {
    const std::size_t comma = value.find(',');
    auto decoded = raft::base64_decode(value.substr(0, comma));
    if (decoded) {
      metadata_.emplace_back(name, std::move(*decoded));
    } else if (fault_.empty()) {
      fault_ = "malformed binary metadata \"" + std::string(name) + "\"";
    }
    if (comma == std::string_view::npos) return;
    value.remove_prefix(comma + 1);
    bytes_ += name.size() + kHeaderOverheadBytes;  // each value has a copy of the name
    if (too_large()) return;
  }
}

Status RequestHead::fault_of(const Metadata& metadata) {
  RequestHead head;
  for (const auto& [name, value] : metadata) head.bytes_ += name.size() + value.size() + kHeaderOverheadBytes;
  return head.fault();
}

Status RequestHead::fault() const {
  if (too_large()) {
    return {Code::kResourceExhausted, "grpc: header list larger than max (" + std::to_string(bytes_) +
                                          " vs. " + std::to_string(kHeaderListBytesMax) + ")"};
  }
  if (!fault_.empty()) return {Code::kInternal, fault_};
  return {};
}

}  // namespace kv::rpc

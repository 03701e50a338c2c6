#include "libkv/api/kv/sessions.h"

#include <openssl/rand.h>

#include <string_view>
#include <utility>

#include "libkv/api/audit_log.h"
#include "libkv/api/call/caller.h"
#include "libkv/api/call/errors.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libraft/base/units.h"

namespace kv::api {
namespace {

constexpr std::size_t kNumberDigits = 16;

std::unexpected<rpc::Status> malformed(std::string text) {
  return std::unexpected(rpc::Status{rpc::Code::kInvalidArgument, std::move(text)});
}

/// Returns one of the three numbers of a session_text(); nothing if the text is malformed.
std::optional<std::uint64_t> session_part(std::string_view text, std::size_t index) {
  if (text.size() != 3 * kNumberDigits) return std::nullopt;
  return raft::parse_number<std::uint64_t>(text.substr(index * kNumberDigits, kNumberDigits), 16);
}

}  // namespace

std::string session_text(std::uint64_t cluster, const SessionId& session) {
  return raft::format_hex(cluster, kNumberDigits) + raft::format_hex(session.opened_index, kNumberDigits) +
         raft::format_hex(session.nonce, kNumberDigits);
}

std::expected<std::optional<SessionTag>, rpc::Status> session_of(const rpc::Metadata& metadata,
                                                                 std::uint64_t cluster) {
  // One pass finds the three values. Most calls have none of them.
  std::optional<std::string_view> session, sequence_text, acknowledged_text;
  for (const auto& entry : metadata) {
    const std::string_view name = entry.first;
    if (name == "kvd-session") session = entry.second;
    if (name == "kvd-sequence") sequence_text = entry.second;
    if (name == "kvd-acknowledged") acknowledged_text = entry.second;
  }
  if (!session) {
    if (!sequence_text && !acknowledged_text) return std::nullopt;
    return malformed("kvd: kvd-sequence and kvd-acknowledged require kvd-session");
  }
  const auto issuer = session_part(*session, 0);
  const auto opened_index = session_part(*session, 1);
  const auto nonce = session_part(*session, 2);
  if (!issuer || !opened_index || !nonce)
    return malformed("kvd: kvd-session is not a session returned by kvd.Sessions/Open");
  const auto sequence = raft::parse_number<std::uint64_t>(sequence_text.value_or(""), 10);
  if (!sequence || *sequence == 0) {
    return malformed("kvd: kvd-session requires kvd-sequence, a number of at least 1");
  }
  const auto acknowledged = raft::parse_number<std::uint64_t>(acknowledged_text.value_or("0"), 10);
  if (!acknowledged || *acknowledged >= *sequence) {
    return malformed("kvd: kvd-acknowledged must be a number below kvd-sequence");
  }
  if (*issuer != cluster) return std::unexpected(status_of(KvError::kSessionExpired));
  return SessionTag{.session = {*opened_index, *nonce}, .sequence = *sequence, .acknowledged = *acknowledged};
}

/// The service kvd.Sessions, an extension of the etcd API.
void serve(WriteContext context, const rpc::CallPtr& call, const kvd::OpenSessionRequest&, const Caller&) {
  const ServerStatus status = context.state().status();
  // etcd returns the same code. Clients then send each write only once.
  if (status.command_version < kSessionsVersion) {
    return refuse(call,
                  {rpc::Code::kUnimplemented, "kvd: not every member of this cluster supports sessions"});
  }
  SessionId session{.opened_index = status.applied.value()};
  if (RAND_bytes(reinterpret_cast<unsigned char*>(&session.nonce), sizeof(session.nonce)) != 1)
    return refuse(call, status_of(ServerError::kNoRandomNumbers));
  kvd::OpenSessionResponse response;
  response.set_session(session_text(context.state().origin().cluster_id, session));
  reply(call, response);
}

void write(WriteContext context, const rpc::CallPtr& call, Operation operation, WriteDone done,
           const HasKeys& has_keys) {
  WriteOptions options{.is_abandoned = [call] { return call->cancelled(); }, .accepts_unread = true};
  if (!call->metadata().empty()) {
    auto session = session_of(call->metadata(), context.state().origin().cluster_id);
    if (!session) return refuse(call, std::move(session.error()));
    options.session = *session;
  }
  with_caller(
      context, call,
      [context, call, operation = std::move(operation), done = std::move(done),
       options = std::move(options)](Caller caller) mutable {
        // Members also propose compactions themselves.
        options.principal = std::holds_alternative<CompactOp>(operation)
                                ? client_write_options(context, std::move(caller)).principal
                                : std::move(caller);
        write_for(context, *call, std::move(operation), std::move(done), options);
      },
      has_keys);
}

}  // namespace kv::api

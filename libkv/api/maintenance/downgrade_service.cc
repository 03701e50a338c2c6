// The method Downgrade of etcdserverpb.Maintenance.
//
// After an upgrade, members can be rolled back to the previous version until the upgrade is confirmed
// (libkv/server/membership/version_monitor.h). No request is needed to permit that. Until then, Status
// reports a downgrade as enabled, and the action CANCEL confirms the upgrade. A confirmed upgrade cannot be
// undone, so ENABLE and VALIDATE refuse every version.
#include <algorithm>
#include <string_view>

#include "libkv/api/audit_log.h"
#include "libkv/api/call/caller.h"
#include "libkv/api/call/errors.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/api/kv/convert.h"

namespace kv::api {
namespace {

bool is_number(std::string_view text) {
  return !text.empty() && std::ranges::all_of(text, [](char c) { return c >= '0' && c <= '9'; });
}

/// Whether the text has the form "3.5" or "3.5.0".
bool is_version(std::string_view text) {
  int parts = 0;
  while (true) {
    const std::size_t dot = text.find('.');
    if (!is_number(text.substr(0, dot))) return false;
    ++parts;
    if (dot == std::string_view::npos) return parts == 2 || parts == 3;
    text.remove_prefix(dot + 1);
  }
}

void confirm_upgrade(const Context& context, const rpc::CallPtr& call, Caller caller) {
  const auto confirmation = context.server.unconfirmed_upgrade();
  if (!confirmation) return refuse(call, status_of(ApiError::kNoDowngrade));
  const auto answer = [&context, call](const std::expected<Outcome, RequestFailure>& outcome) {
    if (!outcome) return refuse(call, status_of(outcome.error()));
    if (!outcome->result) return refuse(call, status_of(outcome->result.error()));
    etcdserverpb::DowngradeResponse response;
    fill_header(context.server.origin(), outcome->revision, *response.mutable_header());
    response.set_version(std::string(kClusterVersion));
    reply(call, response);
  };
  write_for(context, *call, *confirmation, answer, client_write_options(context, std::move(caller)));
}

}  // namespace

void serve(const Context& context, const rpc::CallPtr& call, etcdserverpb::DowngradeRequest& request) {
  with_caller(context, call, [&context, call, request](Caller caller) {
    if (request.action() == etcdserverpb::DowngradeRequest::CANCEL)
      return confirm_upgrade(context, call, std::move(caller));
    const bool readable = is_version(request.version());
    refuse(call, status_of(readable ? ApiError::kDowngradeTarget : ApiError::kDowngradeFormat));
  });
}

}  // namespace kv::api

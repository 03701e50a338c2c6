// The service etcdserverpb.Cluster (ETCD_API.md#cluster).
#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "libkv/api/audit_log.h"
#include "libkv/api/call/caller.h"
#include "libkv/api/call/errors.h"
#include "libkv/api/call/rerouting.h"
#include "libkv/api/call/service_context.h"
#include "libkv/api/call/services.h"
#include "libkv/api/call/unary.h"
#include "libkv/machine/tables/ids.h"
#include "libraft/base/url.h"

namespace kv::api {
namespace {

using rpc::CallPtr;

void describe(const MemberInfo& info, etcdserverpb::Member& member) {
  member.set_id(info.id.value());
  member.set_name(info.name);
  for (const std::string& url : info.peer_urls) member.add_peerurls(url);
  for (const std::string& url : info.client_urls) {
    if (!url.empty()) member.add_clienturls(url);  // see VoterNames
  }
  member.set_islearner(info.learner);
  member.set_promotewhencaughtup(info.promote_when_caught_up);
  if (info.replaces) member.set_replaces(info.replaces->value());
}

/// The header has no revision (ETCD_API.md#response-headers).
template <class Response = etcdserverpb::MemberListResponse>
Response list(ClusterContext context, const std::vector<MemberInfo>& members) {
  auto response = response_at<Response>(context, 0);
  for (const MemberInfo& info : members) describe(info, *response.add_members());
  return response;
}

/// Answers with the list of all members. The response to MemberAdd also contains the new member.
template <class Response>
void change(ClusterContext context, const CallPtr& call, Operation operation) {
  with_caller(context, call, [context, call, operation = std::move(operation)](Caller caller) mutable {
    const auto answer = on_success(call, [context, call](const Outcome& outcome) {
      const auto& result = std::get<MembersResult>(*outcome.result);
      auto response = list<Response>(context, result.members);
      if constexpr (std::is_same_v<Response, etcdserverpb::MemberAddResponse>) {
        describe(result.member, *response.mutable_member());
      }
      reply(call, response);
    });
    change_members_for(context, *call, std::move(operation), answer,
                       client_write_options(context, std::move(caller)));
  });
}

}  // namespace

std::optional<std::vector<std::string>> read_peer_urls(const std::vector<std::string>& texts) {
  std::vector<std::string> urls;
  for (const std::string& text : texts) {
    const auto items = raft::split_list(text);  // without white space
    const auto url = raft::parse_url(items.front());
    if (!url || items.size() != 1 || items.front().ends_with('/')) return std::nullopt;
    urls.push_back(url->text());
  }
  if (urls.empty()) return std::nullopt;
  return urls;
}

void serve(ClusterContext context, const CallPtr& call, etcdserverpb::MemberAddRequest& request) {
  auto urls = read_peer_urls({request.peerurls().begin(), request.peerurls().end()});
  if (!urls) return refuse(call, status_of(errors::kBadUrls));
  std::sort(urls->begin(), urls->end());
  AddMemberOp op{.member = {}, .learners_max = context.options().learners_max};
  // With etcd's whole seconds, a member that is added again at once would get the ID of the removed one.
  const std::chrono::nanoseconds now = std::chrono::system_clock::now().time_since_epoch();
  op.member.id = raft::NodeId(member_id(*urls, std::to_string(now.count())));
  op.member.peer_urls = std::move(*urls);
  op.member.promote_when_caught_up = request.promotewhencaughtup();
  op.member.learner = request.islearner() || request.promotewhencaughtup();
  if (request.replaces() != 0) op.member.replaces = raft::NodeId(request.replaces());
  change<etcdserverpb::MemberAddResponse>(context, call, std::move(op));
}

void serve(ClusterContext context, const CallPtr& call, etcdserverpb::MemberRemoveRequest& request) {
  change<etcdserverpb::MemberRemoveResponse>(context, call, RemoveMemberOp{raft::NodeId(request.id())});
}

void serve(ClusterContext context, const CallPtr& call, etcdserverpb::MemberUpdateRequest& request) {
  auto urls = read_peer_urls({request.peerurls().begin(), request.peerurls().end()});
  if (!urls) return refuse(call, status_of(errors::kBadUrls));
  change<etcdserverpb::MemberUpdateResponse>(context, call,
                                             UpdateMemberOp{raft::NodeId(request.id()), std::move(*urls)});
}

void serve(ClusterContext context, const CallPtr& call, etcdserverpb::MemberPromoteRequest& request) {
  change<etcdserverpb::MemberPromoteResponse>(context, call, PromoteMemberOp{raft::NodeId(request.id())});
}

void serve(ClusterContext context, const CallPtr& call, etcdserverpb::MemberListRequest& request) {
  const auto answer = [context, call, linearizable = request.linearizable()](const Caller&) {
    if (!linearizable) return reply(call, list(context, context.membership().members()));
    const auto when_current = [context, call](const std::expected<ReadView, RequestFailure>& view) {
      if (!view) return refuse(call, status_of(view.error()));
      call->post_urgent(
          [context, call, members = context.membership().members()] { reply(call, list(context, members)); });
    };
    context.membership().read_members(unless_rerouted(context, call, when_current));
  };
  if (context.options().open_member_list) return answer(Caller());
  with_caller(context, call, answer);
}

}  // namespace kv::api

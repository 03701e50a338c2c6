#include "libkv/api/http_pages.h"

#include <algorithm>
#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <ranges>
#include <set>
#include <utility>

#include "libkv/api/call/errors.h"
#include "libkv/api/call/service_context.h"
#include "libkv/api/monitoring/metrics_renderer.h"
#include "libkv/rpc/http/http_text.h"
#include "libraft/base/format.h"
#include "libraft/base/text.h"
#include "libraft/base/url.h"
#include "libraft/core/describe.h"

namespace kv::api {
namespace {

using rpc::HttpRequest;
using rpc::HttpResponse;
using Answer = std::function<void(HttpResponse)>;

/// The path of a URL, and its query as name=value pairs. Escape sequences are not decoded, as health checks
/// do not need them.
struct Target {
  explicit Target(std::string_view text) : path(text.substr(0, text.find('?'))) {
    for (const auto part : std::views::split(text.substr(std::min(path.size() + 1, text.size())), '&')) {
      const std::string_view pair(part.begin(), part.end());
      const auto equals = pair.find('=');
      query[pair.substr(0, equals)].insert(equals == std::string_view::npos ? "" : pair.substr(equals + 1));
    }
  }
  [[nodiscard]] bool has(std::string_view name, std::string_view value) const {
    return query.contains(name) && query.at(name).contains(value);
  }

  std::string_view path;
  std::map<std::string_view, std::set<std::string_view>> query;
};

/// The name of a check and, if it failed, the reason.
using Check = std::pair<std::string, std::optional<std::string>>;

/// Checks that the newest data can be read: linearizably, which needs a quorum, or from this member alone. A
/// member that cannot serve fails the first kind without trying, unless the probe ignores a lack of progress.
void check_read(ProbeContext context, const Target& target, bool serializable,
                std::function<void(std::optional<std::string>)> done) {
  const auto read = [](const ReadView& view) -> std::optional<std::string> {
    const auto result = view.range(RangeOp{.key = std::string(1, '\0'), .limit = 1, .keys_only = true});
    if (!result) return status_of(result.error()).message;
    return std::nullopt;
  };
  if (serializable) return done(read(context.reads().local_view()));
  const auto outage = context.health().serving_outage();
  if (outage && !target.has("exclude", "progress")) return done(outage->text());
  context.reads().read([read, done = std::move(done)](std::expected<ReadView, RequestFailure> view) {
    done(view ? read(*view) : std::optional<std::string>(status_of(view.error()).message));
  });
}

HttpResponse health_page(const std::string& fault) {
  HttpResponse response;  // etcd also sends this JSON as text/plain
  response.body =
      R"({"health":")" + std::string(fault.empty() ? "true" : "false") + R"(","reason":")" + fault + "\"}";
  if (!fault.empty()) {
    response.status = 503;
    response.body += "\n";
  }
  return response;
}

void health(ProbeContext context, Metrics& metrics, ProbeChecks probed, const Target& target,
            const Answer& answer) {
  const auto count_and_answer = [&metrics, answer](const std::string& fault) {
    metrics.count_health(fault.empty());
    answer(health_page(fault));
  };
  for (const Alarm& alarm : context.health().alarms()) {
    const std::string_view name = name_of(alarm.type);
    if (!target.has("exclude", name)) return count_and_answer("ALARM " + std::string(name));
  }
  const bool is_startup_probe = probed == ProbeChecks::kForKubeadm && target.has("serializable", "false");
  for (const Condition& condition : context.health().conditions()) {
    if (condition.kind == Condition::Kind::kDisksFull && !target.has("exclude", "NOSPACE") &&
        !is_startup_probe)
      return count_and_answer("NOSPACE: " + condition.text());
  }
  const bool serializable = target.has("serializable", "true");
  // With `serializable`, the page is a liveness probe, which must not end a long transfer.
  if (!serializable && !context.state().has_state())
    return count_and_answer("NO STATE:" + std::string(kWaitsForState));
  if (context.state().has_diverged() && !target.has("exclude", "CORRUPT"))
    return count_and_answer("STATE DIVERGED");
  if (!serializable && !context.state().has_leader()) return count_and_answer("RAFT NO LEADER");
  check_read(context, target, serializable, [count_and_answer](const std::optional<std::string>& fault) {
    count_and_answer(fault ? "RANGE ERROR:" + *fault : "");
  });
}

HttpResponse checks_page(const std::vector<Check>& checks, bool verbose) {
  HttpResponse response;
  std::string lines;
  for (const auto& [check, fault] : checks) {
    lines += fault ? "[-]" + check + " failed: " + *fault + "\n" : "[+]" + check + " ok\n";
    if (fault) response.status = 503;
  }
  if (response.status != 200 || verbose) response.body = lines;
  if (response.status == 200) response.body += "ok\n";
  response.headers = {{"x-content-type-options", "nosniff"}};
  return response;
}

std::optional<std::string> corruption(ProbeContext context) {
  if (context.state().has_diverged()) return "the data of this member differs from that of a majority";
  if (std::ranges::count(context.health().alarms(), AlarmType::kCorrupt, &Alarm::type) == 0)
    return std::nullopt;
  return "alarm activated: CORRUPT";
}

/// Serves /livez and /readyz. `only` is the name of a single check, or empty for all checks.
void probe(ProbeContext context, Metrics& metrics, ProbeChecks probed, bool ready, std::string_view only,
           const Target& target, const Answer& answer) {
  std::set<std::string> wanted{"serializable_read"};
  if (ready) wanted.insert({"data_corruption", "linearizable_read", "non_learner"});
  if (!only.empty() && !wanted.contains(std::string(only))) return answer(rpc::plain_response(404));
  std::erase_if(wanted, [&](const std::string& check) {
    return only.empty() ? target.has("exclude", check) : check != only;
  });
  std::vector<Check> checks;
  if (ready && !context.state().has_state()) {
    for (const char* read : {"serializable_read", "linearizable_read"}) {
      if (wanted.erase(read) != 0) checks.emplace_back(read, kWaitsForState);
    }
  }
  if (wanted.contains("data_corruption")) checks.emplace_back("data_corruption", corruption(context));
  if (wanted.contains("non_learner")) {
    const bool learner = context.state().is_learner();
    checks.emplace_back("non_learner", learner ? std::optional<std::string>("etcdserver: not a voting member")
                                               : std::nullopt);
  }
  if (wanted.contains("serializable_read")) {
    check_read(context, target, true, [&](std::optional<std::string> fault) {
      checks.emplace_back("serializable_read", std::move(fault));
    });
  }
  // etcd does not have these checks, so they are listed only when they fail.
  for (const Condition& condition : only.empty() ? context.health().conditions() : std::vector<Condition>()) {
    if (condition.is_fatal() && !target.has("exclude", "progress"))
      checks.emplace_back("progress", condition.text());
    if (condition.kind == Condition::Kind::kDisksFull && ready && probed == ProbeChecks::kAll &&
        !target.has("exclude", "disk_space"))
      checks.emplace_back("disk_space", condition.text());
  }
  const auto finish = [&metrics, ready, answer,
                       verbose = target.query.contains("verbose")](const std::vector<Check>& all) {
    for (const auto& [check, fault] : all) {
      if (check != "progress" && check != "disk_space")
        metrics.count_check(ready ? "readyz" : "livez", check, !fault);
    }
    answer(checks_page(all, verbose));
  };
  if (!wanted.contains("linearizable_read")) return finish(checks);
  check_read(context, target, false, [finish, checks](std::optional<std::string> fault) {
    auto all = checks;
    all.emplace_back("linearizable_read", std::move(fault));
    finish(all);
  });
}

/// The check `rollout`. A StatefulSet replaces its pods in descending order of their names, and may wait only
/// for the pod that it has just replaced. So that one fails if a running voter would be stopped while a later
/// one in this order is down. The running voter with the lowest name never fails, and serves the clients.
std::optional<std::string> rollout_hazard(const KvServer& server, const std::vector<PeerMetrics>& peers) {
  std::vector<MemberInfo> members = server.members();
  std::ranges::sort(members, {}, &MemberInfo::name);
  const MemberInfo* down = nullptr;
  for (const MemberInfo& member : members) {
    if (member.id == server.origin().member) break;
    if (member.learner) continue;
    const auto peer = std::ranges::find(peers, raft::describe(member.id), &PeerMetrics::peer);
    if (peer == peers.end() || !peer->connected) {
      down = &member;
    } else if (down != nullptr) {
      return raft::formatted("member {} must not be stopped while member {} is down", member.name,
                             down->name.empty() ? raft::describe(down->id) : down->name);
    }
  }
  return std::nullopt;
}

HttpResponse version_page() {
  return {.content_type = "application/json",
          .body = R"({"etcdserver":")" + std::string(kEtcdVersion) + R"(","etcdcluster":")" +
                  std::string(kClusterVersion) + R"(","storage":")" + std::string(kClusterVersion) + "\"}"};
}

/// Returns the name of the check in a path like "/readyz/<check>", an empty name for the page itself, or
/// nothing for other paths.
std::optional<std::string_view> check_in_path(std::string_view path, std::string_view page) {
  if (!path.starts_with(page)) return std::nullopt;
  path.remove_prefix(page.size());
  if (path.empty()) return path;
  if (path.front() != '/' || path.size() == 1) return std::nullopt;
  return path.substr(1);
}

/// Returns whether the header Accept-Encoding lists gzip, without refusing it by a weight of 0.
bool accepts_gzip(const HttpRequest& request) {
  const std::string header =
      raft::lower_case(std::string(rpc::find(request.headers, "accept-encoding").value_or("")));
  return std::ranges::any_of(raft::split_list(header), [](std::string_view coding) {
    const std::vector<std::string_view> parts = raft::split_list(coding, ';');
    return parts[0] == "gzip" &&
           (parts.size() == 1 || parts[1].find_first_of("123456789") != std::string_view::npos);
  });
}

/// Copies the page only when the connection can send it, as a client can have thousands of requests.
void answer_with_metrics(MetricsRenderer& renderer, const HttpRequest& request, const Answer& answer) {
  const bool gzip = accepts_gzip(request);
  const auto send = [exchange = request.exchange, answer,
                     gzip](const std::shared_ptr<const std::string>& page) {
    exchange->post([answer, page, gzip] {
      HttpResponse response{.content_type = "text/plain; version=0.0.4; charset=utf-8", .body = *page};
      if (gzip) response.headers = {{"content-encoding", "gzip"}};
      answer(std::move(response));
    });
  };
  if (!renderer.request(send, gzip)) answer({.status = 503, .body = "too many requests for this page\n"});
}

}  // namespace

rpc::HttpHandler http_pages(const Context& context, Metrics& metrics,
                            std::function<std::vector<PeerMetrics>()> peers, Pages pages,
                            ProbeChecks checks) {
  const auto renderer = std::make_shared<MetricsRenderer>([&context, &metrics, peers] {
    return metrics.page(context.server, peers(), context.options);
  });  // shared by the copies of the handler
  const auto has_passed_rollout = std::make_shared<std::atomic<bool>>(false);
  return [&context, &metrics, pages, checks, renderer, peers = std::move(peers), has_passed_rollout](
             const HttpRequest& request, const Answer& answer) {
    const Target target(request.target);
    const std::string_view path = target.path;
    const auto live = check_in_path(path, "/livez");
    const auto ready = check_in_path(path, "/readyz");
    const bool known = live || ready || path == "/health" || path == "/metrics" ||
                       (path == "/version" && pages == Pages::kClient);
    if (path.starts_with("/debug/pprof")) {
      return answer({.status = 404,
                     .body = "kvd has no Go profiles; for a CPU profile, run: perf record -g -p PID\n",
                     .headers = {}});
    }
    if (path.starts_with("/v2/"))
      return answer(
          {.status = 404, .body = "404 page not found: kvd has no API v2; set the client to API v3\n"});
    if (!known) return answer(rpc::plain_response(404));
    // Load balancers probe with HEAD. As in etcd, /metrics takes any method.
    if (request.method != "GET" && request.method != "HEAD" && path != "/metrics") {
      return answer({.status = 405, .body = "Method Not Allowed\n", .headers = {{"allow", "GET"}}});
    }
    if (live) return probe(context, metrics, checks, false, *live, target, answer);
    if (ready && target.has("include", "rollout") && !*has_passed_rollout) {
      if (auto hazard = rollout_hazard(context.server, peers()))
        return answer(checks_page({{"rollout", std::move(hazard)}}, false));
      return probe(context, metrics, checks, true, *ready, target,
                   [has_passed_rollout, answer](HttpResponse page) {
                     if (page.status == 200) *has_passed_rollout = true;
                     answer(std::move(page));
                   });
    }
    if (ready) return probe(context, metrics, checks, true, *ready, target, answer);
    if (path == "/health") return health(context, metrics, checks, target, answer);
    if (path == "/version") return answer(version_page());
    answer_with_metrics(*renderer, request, answer);
  };
}

rpc::HttpHandler pages_while_starting() {
  return [](const HttpRequest& request, const Answer& answer) {
    const Target target(request.target);
    const std::string_view path = target.path;
    if (check_in_path(path, "/livez")) return answer(checks_page({}, false));
    if (check_in_path(path, "/readyz"))
      return answer(checks_page({{"linearizable_read", "this member is starting"}}, false));
    if (path == "/health")
      return answer(health_page(target.has("serializable", "true") ? "" : "RAFT NO LEADER"));
    answer({.status = 503, .body = "this member is starting\n"});
  };
}

}  // namespace kv::api

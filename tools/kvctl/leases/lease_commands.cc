// lease grant, revoke, timetolive, list and keep-alive.
#include <algorithm>
#include <array>
#include <chrono>
#include <optional>
#include <thread>

#include "libkv/api/proto/rpc.pb.h"
#include "libkv/client/error_class.h"
#include "libkv/client/lease_hub.h"
#include "libraft/base/text.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/output/output.h"
#include "tools/kvctl/retries.h"

namespace tools::kvctl {
namespace {

using std::chrono::milliseconds;

constexpr std::array kLeaseGrantOptions = {
    text_option("id", "ID", "ID of the lease, in hexadecimal (default: chosen by the server)"),
    OptionSpec{.name = "print-id", .help = "print only the ID of the lease"},
};
constexpr std::array kLeaseTimeOptions = {
    OptionSpec{.name = "keys", .help = "also print the keys attached to the lease"}};
constexpr std::array kLeaseKeepOptions = {
    OptionSpec{.name = "once", .help = "renew the lease once and exit"}};

/// These write the members of the types that etcdctl prints instead of the responses, except for their
/// header.
void write_as_etcdctl(JsonWriter& json, const etcdserverpb::LeaseKeepAliveResponse& response) {
  json.key("ID").id(response.id()).key("TTL").number(response.ttl());
}
void write_as_etcdctl(JsonWriter& json, const etcdserverpb::LeaseGrantResponse& response) {
  json.key("ID").id(response.id()).key("TTL").number(response.ttl()).key("Error").string(response.error());
}
void write_as_etcdctl(JsonWriter& json, const etcdserverpb::LeaseTimeToLiveResponse& response) {
  json.key("id").id(response.id()).key("ttl").number(response.ttl());
  json.key("granted-ttl").number(response.grantedttl()).key("keys");
  if (response.keys().empty()) {
    json.null();
    return;
  }
  json.begin_array();
  for (const std::string& key : response.keys()) json.base64(key);
  json.end_array();
}
void write_as_etcdctl(JsonWriter& json, const etcdserverpb::LeaseLeasesResponse& response) {
  json.key("leases").begin_array();
  for (const auto& lease : response.leases()) json.begin_object().key("id").id(lease.id()).end_object();
  json.end_array();
}

/// Like show_response(). Under the name etcdctl, JSON has the keys of that program.
void show_leases(const Context& context, const auto& response, const std::string& text,
                 const std::string& fields) {
  if (!context.io.follows_etcd || context.settings.format != Format::kJson)
    return show_response(context, response, text, fields);
  const etcdserverpb::ResponseHeader& header = response.header();
  JsonWriter json(JsonEscapes::kGo, style_of(context.settings).hex_in_json());
  json.begin_object().key("cluster_id").id(header.cluster_id()).key("member_id").id(header.member_id());
  json.key("revision").number(header.revision()).key("raft_term").unsigned_number(header.raft_term());
  write_as_etcdctl(json, response);
  context.io.out << json.end_object().text() << std::endl;
}

/// Prints a response that has an ID and a TTL.
void show_lease(const Context& context, const auto& response, const std::string& text,
                const std::string& more_fields = {}) {
  show_leases(context, response, "lease " + lease_text(response.id()) + " " + text + "\n",
              id_field(style_of(context.settings), "ID", response.id()) + field_line("TTL", response.ttl()) +
                  more_fields);
}

/// For a lease that was not found: fails if there is one with the decimal reading of its ID. That reading is
/// never used unasked: a repeated revoke would then hit another lease.
Outcome<void> check_not_decimal(Context& context, std::int64_t missing) {
  const std::string& text = context.options.arguments()[0];
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(parse_integer(text).value_or(missing));
  if (request.id() == missing || text.starts_with('0') || context.io.follows_etcd) return {};
  const auto other = context.client.call(request);
  if (!other || other->grantedttl() == 0) return {};
  return refuse(kExitNo, "there is no lease " + lease_text(missing) + "; for the lease with the decimal ID " +
                             text + ", write dec:" + text);
}

/// For a lease that was not found: fails if its decimal ID looks like that of another one, rounded to a
/// double.
Outcome<void> check_not_rounded(Context& context, std::int64_t missing) {
  const std::string& text = context.options.arguments()[0];
  const auto rounded = static_cast<double>(missing);
  const bool looks_rounded = text.ends_with('0') || text == format_fixed(rounded, 0);
  if (text.size() <= 16 || parse_integer(text) != missing || !looks_rounded) return {};
  const auto all = context.client.call(etcdserverpb::LeaseLeasesRequest());
  if (!all) return {};  // the user may not be allowed to list them
  for (const auto& lease : all->leases()) {
    if (static_cast<double>(lease.id()) == rounded)
      return refuse_usage("there is no lease " + text + ", but this may be the ID of lease " +
                          lease_text(lease.id()) + ", rounded by a program such as jq; print IDs with --hex");
  }
  return {};
}

Outcome<ExitCode> run_lease_grant(Context& context) {
  etcdserverpb::LeaseGrantRequest request;
  const std::string& text = context.options.arguments()[0];
  auto ttl = parse_number<std::int64_t>(text);
  if (const auto duration = read_ttl(text); !ttl && duration) ttl = duration->count();
  if (!ttl)
    return refuse_usage("invalid TTL \"" + text +
                        "\": must be a number of seconds, or a duration such as 1m30s");
  request.set_ttl(*ttl);
  if (context.options.is_set("id")) {
    TRY_ASSIGN(const std::int64_t id, parse_lease_id(context.options.text("id")));
    request.set_id(id);
  }
  TRY_ASSIGN(const auto response, context.client.call(request));
  if (context.options.is_on("print-id")) {
    context.io.out << lease_text(response.id()) << '\n';
  } else {
    show_lease(context, response, "granted with TTL(" + std::to_string(response.ttl()) + "s)");
  }
  return kExitOk;
}

Outcome<ExitCode> run_lease_revoke(Context& context) {
  etcdserverpb::LeaseRevokeRequest request;
  TRY_ASSIGN(const std::int64_t id, parse_lease_id(context.options.arguments()[0]));
  request.set_id(id);
  const auto response = outcome_of(context.client.call(request));
  if (response) {
    show_response(context, *response, "lease " + lease_text(id) + " revoked\n");
    return kExitOk;
  }
  if (response.error().exit == kExitNo) {
    TRY(check_not_rounded(context, id));
    TRY(check_not_decimal(context, id));
  }
  return refuse(response.error());
}

Outcome<ExitCode> run_lease_time(Context& context) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  TRY_ASSIGN(const std::int64_t id, parse_lease_id(context.options.arguments()[0]));
  request.set_id(id);
  request.set_keys(context.options.is_on("keys"));
  TRY_ASSIGN(const auto response, context.client.call(request));
  if (response.grantedttl() == 0) {
    TRY(check_not_rounded(context, id));
    TRY(check_not_decimal(context, id));
  }
  std::string text = "granted with TTL(" + std::to_string(response.grantedttl()) + "s), remaining(" +
                     std::to_string(response.ttl()) + "s)";
  const auto name = [&context](const std::string& key) { return name_for(context.io.out, key); };
  if (request.keys()) text += ", attached keys([" + raft::joined(response.keys(), " ", name) + "])";
  std::string fields = field_line("GrantedTTL", response.grantedttl());
  for (const std::string& key : response.keys()) fields += "\"Key\" : " + quote(key) + '\n';
  show_lease(context, response, response.grantedttl() == 0 && response.ttl() <= 0 ? "already expired" : text,
             fields);
  return kExitOk;
}

Outcome<ExitCode> run_lease_list(Context& context) {
  TRY_ASSIGN(const auto response, context.client.call(etcdserverpb::LeaseLeasesRequest()));
  std::string text = "found " + std::to_string(response.leases_size()) + " leases\n";
  std::string fields;
  for (const auto& lease : response.leases()) {
    text += lease_text(lease.id()) + "\n";
    fields += id_field(style_of(context.settings), "ID", lease.id());
  }
  show_leases(context, response, text, fields);
  return kExitOk;
}

/// The time between renewals: a third of the TTL, so that two renewals in a row may fail.
milliseconds renew_interval(std::int64_t ttl) {
  return std::max(milliseconds(ttl * 1000 / 3), milliseconds(250));
}

/// For etcdctl, the end of a lease is an error only if a single renewal was asked for.
Outcome<ExitCode> end_as_etcdctl(const Context& context, std::int64_t id) {
  if (context.options.is_on("once")) return refuse(kExitNo, "etcdserver: requested lease not found");
  if (context.settings.format == Format::kSimple)
    context.io.out << "lease " << lease_text(id) << " expired or revoked.\n";
  return kExitOk;
}

Outcome<ExitCode> run_lease_keep(Context& context) {
  TRY_ASSIGN(const std::int64_t id, parse_lease_id(context.options.arguments()[0]));
  const milliseconds timeout =
      context.settings.timeout.count() == 0 ? milliseconds(60000) : context.settings.timeout;
  Retries retries(context, "lease keep-alive");
  for (std::optional<milliseconds> interval;; std::this_thread::sleep_for(*interval)) {
    // A silent endpoint must leave time to ask the others before the lease expires.
    const auto renew_again = [&] {
      return renew_lease(context.client, id, std::min(timeout, 2 * *interval));
    };
    TRY_ASSIGN(const auto response,
               interval ? retries.persist(renew_again) : renew_lease(context.client, id, timeout));
    const bool has_ended = response.ttl() <= 0;
    if (has_ended) {
      TRY(check_not_rounded(context, id));
      if (!interval) TRY(check_not_decimal(context, id));
      if (context.io.follows_etcd) return end_as_etcdctl(context, id);
    }
    show_lease(
        context, response,
        has_ended ? "expired or revoked." : "keepalived with TTL(" + std::to_string(response.ttl()) + ")");
    if (has_ended) return kExitNo;
    if (context.options.is_on("once")) return kExitOk;
    interval = renew_interval(response.ttl());
  }
}

}  // namespace

extern const CommandList kLeaseCommands = {
    Command(
        run_lease_grant, kChangeFormats,
        {.name = "lease grant",
         .arguments = "TTL",
         .summary = "Create a lease",
         .details = "TTL is the time to live, in seconds or as a duration; the server may choose a longer\n"
                    "one. Attach keys with kvctl put --lease. They are deleted when the lease expires.",
         .options = kLeaseGrantOptions,
         .examples = "lease=$(kvctl lease grant 5m --print-id)"}),
    Command(run_lease_revoke, kChangeFormats,
            {.name = "lease revoke",
             .arguments = "ID",
             .summary = "Revoke a lease and delete the keys attached to it",
             .examples = "kvctl lease revoke 694d5765fc71500b"}),
    Command(run_lease_time, kChangeFormats,
            {.name = "lease timetolive",
             .arguments = "ID",
             .summary = "Print the remaining time of a lease",
             .options = kLeaseTimeOptions,
             .examples = "kvctl lease timetolive 694d5765fc71500b --keys"}),
    Command(run_lease_list, kChangeFormats,
            {.name = "lease list", .summary = "List all leases", .examples = "kvctl lease list"}),
    Command(run_lease_keep, kChangeFormats,
            {.name = "lease keep-alive",
             .arguments = "ID",
             .summary = "Keep a lease from expiring",
             .details = "Renews the lease regularly until kvctl is interrupted. Exits with code 1 if the\n"
                        "lease does not exist, has expired or was revoked.",
             .options = kLeaseKeepOptions,
             .examples = "kvctl lease keep-alive 694d5765fc71500b --once"})};

}  // namespace tools::kvctl

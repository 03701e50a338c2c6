// make-mirror: copies all keys to another cluster, and then every change.
#include <algorithm>
#include <utility>

#include "libkv/client/pages.h"
#include "libkv/client/watcher.h"
#include "tools/common/cluster/connection.h"
#include "tools/common/cluster/contexts.h"
#include "tools/common/output/progress.h"
#include "tools/common/output/text.h"
#include "tools/common/process/signals.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/etcdctl.h"
#include "tools/kvctl/output/output.h"
#include "tools/kvctl/retries.h"
#include "tools/kvctl/transfer/mirror_writer.h"

namespace tools::kvctl {
namespace {

using Clock = std::chrono::steady_clock;

constexpr std::array kMirrorOptions = {
    text_option("prefix", "PREFIX", "only keys that start with PREFIX"),
    text_option("dest-prefix", "PREFIX", "replace the prefix with this one in the other cluster"),
    OptionSpec{.name = "no-dest-prefix", .help = "remove the prefix in the other cluster"},
    OptionSpec{.name = "permanent", .help = "copy keys that have a lease, although the copies have none"},
    count_option("rev", "N", "do not copy all keys first; start with the changes of revision N"),
    count_option("max-txn-ops", "N", "maximum number of changes in a transaction", "128"),
    text_option("dest-context", "NAME", "copy to the cluster of this context, instead of DEST"),
    text_option("dest-cacert", "FILE", "verify the certificates of DEST with these CA certificates"),
    text_option("dest-cert", "FILE", "TLS certificate of the client for DEST"),
    text_option("dest-key", "FILE", "private key of --dest-cert"),
    text_option("dest-cert-allowed-uri", "LIST", "verify DEST by these URIs, not by its host"),
    OptionSpec{.name = "dest-insecure-transport",
               .help = "if false, use TLS for a destination without a scheme",
               .default_value = "true"},
    text_option("dest-user", "NAME[:PASSWORD]", "user name for DEST"),
    text_option("dest-password", "TEXT", "password of --dest-user"),
    text_option("dest-password-file", "FILE", "read the password of --dest-user from this file"),
};

constexpr std::chrono::seconds kRetryPause{1};
constexpr std::chrono::seconds kReportInterval{30};

Outcome<Settings> destination_settings(const Context& context) {
  const ParsedOptions& options = context.options;
  if (options.is_set("dest-context") != options.arguments().empty())
    return refuse_usage("specify the destination either as DEST or with --dest-context");
  if (options.is_set("dest-context")) {
    for (const char* const name :
         {"dest-cacert", "dest-cert", "dest-key", "dest-cert-allowed-uri", "dest-insecure-transport",
          "dest-user", "dest-password", "dest-password-file"}) {
      if (options.is_set(name))
        return refuse_usage(options.origin(name) + " and --dest-context cannot be used together");
    }
    const std::string name = options.text("dest-context");
    if (const auto saved = find_context(name, process_environment); saved && !saved->unread.existing.empty())
      return refuse(kExitNoInput, saved->unread.existing.front() + "; it may name the destination");
    return in_context(context.settings, name, context.io.ask_secret);
  }
  Settings settings = context.settings;
  TRY_ASSIGN(settings.endpoints, parse_endpoints(options.arguments()[0], "DEST"));
  if (!options.is_on("dest-insecure-transport")) use_tls_by_default(settings.endpoints);
  settings.token.clear();  // it is for the source
  settings.tls = {.trusted_ca_file = options.text("dest-cacert"),
                  .cert_file = options.text("dest-cert"),
                  .key_file = options.text("dest-key"),
                  .skip_verify = settings.tls.skip_verify};
  TRY(read_allowed_uris(options, "dest-cert-allowed-uri", settings.tls));
  set_advice(settings, {"--dest-cacert", "--dest-cert and --dest-key", "--dest-cert-allowed-uri"});
  if (settings.tls.cert_file.empty() != settings.tls.key_file.empty()) {
    return refuse_usage("--dest-cert and --dest-key must be used together");
  }
  TRY(context.io.follows_etcd
          ? etcdctl::read_login(options, "dest-", context.io, settings)
          : read_credentials(options, "dest-user", "dest-password", context.io.ask_secret, settings));
  return settings;
}

Outcome<PrefixMapping> prefix_mapping(const Context& context) {
  const ParsedOptions& options = context.options;
  PrefixMapping mapping{.prefix = options.text("prefix"), .destination = options.text("prefix")};
  if (options.is_on("no-dest-prefix") && options.is_set("dest-prefix")) {
    return refuse_usage("--dest-prefix and --no-dest-prefix cannot be used together");
  }
  if (options.is_on("no-dest-prefix")) mapping.destination.clear();
  if (options.is_set("dest-prefix")) mapping.destination = options.text("dest-prefix");
  if (context.io.follows_etcd) return mapping;
  if (options.is_set("prefix") && mapping.prefix.empty())
    return refuse_usage("--prefix is empty; to copy all keys, leave it out");
  if (options.is_set("dest-prefix") && mapping.destination.empty())
    return refuse_usage("--dest-prefix is empty; to write the keys without a prefix, use --no-dest-prefix");
  return mapping;
}

/// Returns the header of a linearizable read of the key `prefix`, for which every user who can read the
/// prefix has permission.
Outcome<etcdserverpb::ResponseHeader> read_header(Client& client, const std::string& prefix) {
  etcdserverpb::RangeRequest request;
  request.set_key(prefix.empty() ? std::string(1, '\0') : prefix);
  TRY_ASSIGN(const auto response, client.call(request));
  return response.header();
}

/// One run of make-mirror.
class Mirror {
 public:
  Mirror(Context& context, Notifier& notifier, SignalCatcher& signals, Client& destination,
         PrefixMapping mapping, std::int64_t destination_revision)
      : context_(context),
        notifier_(notifier),
        signals_(signals),
        prefix_(mapping.prefix),
        writer_(destination,
                {.mapping = std::move(mapping),
                 .operations_max = std::max<std::size_t>(
                     1, static_cast<std::size_t>(context.options.number("max-txn-ops"))),
                 .revision = destination_revision,
                 .should_retry = [this](const Failure& failure) { return wait_before_retry(failure); }}),
        next_(context.options.number("rev")) {}

  /// Runs until a signal or a failure. Prints the revision from which to resume.
  Outcome<ExitCode> run() {
    const auto outcome = mirror();
    if (next_ > 0) print_notice("stopped; to resume, use --rev " + std::to_string(next_));
    const std::lock_guard lock(notifier_.mutex);
    if (const auto number = signals_.take()) return exit_code_of_signal(*number);
    return refuse(outcome.error());
  }

 private:
  /// Ends only with a failure, also after a signal.
  Outcome<void> mirror() {
    if (next_ == 0) {
      TRY_ASSIGN(const std::int64_t revision, copy());
      next_ = revision + 1;
      print_notice("copied " + count_with_noun(writer_.written(), "key") + " as of revision " +
                   std::to_string(revision));
    }
    Watcher watcher(
        context_.client,
        {.range = prefix_range(prefix_), .revision = next_, .progress = true, .notices = context_.notices()});
    const Until until{.stop = signals_.interrupted()};
    TRY(Retries(context_, "make-mirror").persist([&] { return watcher.open(until); }, until));
    for (;;) {
      TRY_ASSIGN(const auto response, watcher.next(until));
      if (response) TRY(apply_response(*response));
      next_ = watcher.next_revision();
      if (!response) return refuse(kExitTemporary, "cancelled");
      report();
    }
  }

  Outcome<std::int64_t> copy() {
    Progress progress(context_.progress(), "copying", "keys");
    Pages pages(context_.client, {.range = prefix_range(prefix_)});
    const Until until{.stop = signals_.interrupted()};
    while (pages.more()) {
      TRY_ASSIGN(const auto page,
                 Retries(context_, "make-mirror").persist([&] { return pages.next(until); }, until));
      for (const auto& kv : page.kvs()) {
        if (kv.lease() == 0 || drops_leases_) continue;
        return refuse(kExitData,
                      "the key " + quote(kv.key()) +
                          " has a lease, but its copy would expire only while make-mirror runs; add "
                          "--permanent to accept that, or copy once with: kvctl export | kvctl import");
      }
      for (const auto& kv : page.kvs()) TRY(writer_.put(kv));
      progress.update(writer_.written(), pages.total());
    }
    TRY(writer_.flush());
    return pages.revision();
  }

  Outcome<void> apply_response(const etcdserverpb::WatchResponse& response) {
    const auto& events = response.events();
    for (int i = 0; i < events.size(); ++i) {
      warn_of_lease(events[i].kv());
      TRY(writer_.apply(events[i]));
      const bool last = i + 1 == events.size();
      if (last || events[i + 1].kv().mod_revision() != events[i].kv().mod_revision()) writer_.end_revision();
    }
    return writer_.flush();
  }

  /// Unlike the first copy, a running mirror does not stop for such a key: the destination would miss all
  /// later changes.
  void warn_of_lease(const mvccpb::KeyValue& kv) {
    if (kv.lease() == 0 || drops_leases_ || std::exchange(has_warned_, true)) return;
    context_.io.err << "warning: keys with a lease, such as " << quote(kv.key())
                    << ", have no TTL in the destination: they only expire there while make-mirror runs"
                    << std::endl;
  }

  bool wait_before_retry(const Failure& failure) {
    print_notice("cannot write to the destination, retrying: " + failure.text);
    std::unique_lock lock(notifier_.mutex);
    return !notifier_.changed.wait_for(lock, kRetryPause, [this] { return signals_.pending(); });
  }

  void report() {
    if (Clock::now() < last_report_ + kReportInterval) return;
    last_report_ = Clock::now();
    print_notice("copied " + count_with_noun(writer_.written(), "change") + ", up to revision " +
                 std::to_string(next_ - 1));
  }

  void print_notice(const std::string& text) { context_.notify("make-mirror: " + text); }

  Context& context_;
  Notifier& notifier_;
  SignalCatcher& signals_;
  const std::string prefix_;
  MirrorWriter writer_;
  std::int64_t next_;  // the next revision to copy; 0: the existing keys have not been copied yet
  const bool drops_leases_ = context_.io.follows_etcd || context_.options.is_on("permanent");
  bool has_warned_ = false;
  Clock::time_point last_report_ = Clock::now();
};

Outcome<ExitCode> mirror_to(const Settings& settings, PrefixMapping mapping, Context& context) {
  Client destination(settings);
  TRY_ASSIGN(const auto source_header, read_header(context.client, mapping.prefix));
  auto reached = read_header(destination, mapping.destination);
  if (!reached && reached.error().exit == kExitNoPermission)
    reached.error().text += "; the destination has its own credentials: see --dest-user and --dest-context";
  TRY_ASSIGN(const auto destination_header, std::move(reached));
  if (source_header.cluster_id() == destination_header.cluster_id() && source_header.cluster_id() != 0 &&
      (mapping.destination.starts_with(mapping.prefix) || mapping.prefix.starts_with(mapping.destination))) {
    return refuse_usage(
        "source and destination are the same cluster, and the prefixes overlap; use another --dest-prefix");
  }
  // Until here, a signal ends the process at once, as there is nothing to resume.
  Notifier notifier;
  SignalCatcher signals(notifier);
  Mirror mirror(context, notifier, signals, destination, std::move(mapping), destination_header.revision());
  return mirror.run();
}

Outcome<ExitCode> run_make_mirror(Context& context) {
  TRY_ASSIGN(const PrefixMapping mapping, prefix_mapping(context));
  TRY_ASSIGN(const Settings settings, destination_settings(context));
  const auto run = [&](Context& source) { return mirror_to(settings, mapping, source); };
  return context.io.follows_etcd ? etcdctl::with_login(context, run) : run(context);
}

}  // namespace

extern const CommandList kMakeMirrorCommand = {Command(
    run_make_mirror, kAnyFormat,
    {.name = "make-mirror",
     .arguments = "[DEST]",
     .summary = "Copy keys to another cluster and keep them up to date",
     .details = "DEST is a list of endpoints of the other cluster, separated by commas. First copies\n"
                "all keys, and then every change, until it is interrupted. Changes of one revision\n"
                "are written in one transaction if --max-txn-ops allows it. Keys that exist only in\n"
                "DEST are not deleted. --expect-cluster applies only to the source.\n"
                "\n"
                "Leases are not copied: a key that expires is deleted in DEST only while kvctl is\n"
                "running. So the first copy stops at a key with a lease, unless --permanent is given.\n"
                "\n"
                "At the end, prints the revision from which to resume with --rev.",
     .options = kMirrorOptions,
     .examples = "kvctl make-mirror 10.0.0.9:2379\n"
                 "kvctl make-mirror 10.0.0.9:2379 --prefix cfg/ --dest-prefix copy/cfg/ --rev 1234"})};

}  // namespace tools::kvctl

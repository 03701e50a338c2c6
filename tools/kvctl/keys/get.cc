#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/hints.h"
#include "tools/kvctl/keys/history.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/keys/streamed_range.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::RangeRequest;
using etcdserverpb::RangeResponse;

constexpr std::array kOutputOptions = {
    OptionSpec{.name = "print-value-only", .help = "simple format: print values without keys"},
    OptionSpec{.name = "print0", .help = "simple format: end keys and values with a NUL byte, not a newline"},
    OptionSpec{.name = "stream", .help = "read a large range in several parts, all at the same revision"},
    OptionSpec{.name = "allow-missing", .help = "exit with code 0 even if no key was found"},
    text_option("default", "VALUE", "print VALUE if KEY does not exist, and exit with code 0"),
};
constexpr auto kGetOptions = concat(kGetRequestOptions, std::array{kGlobOption}, kTimeOption, kOutputOptions);

Outcome<Style> read_style(const Context& context) {
  const ParsedOptions& options = context.options;
  Style style = style_of(context.settings);
  style.keys_only = options.is_on("keys-only");
  style.values_only = options.is_on("print-value-only");
  style.nul_terminated = options.is_on("print0");
  style.count_only = options.is_on("count-only");
  if (style.keys_only && style.values_only && !context.io.follows_etcd) {
    return refuse_usage("--keys-only and --print-value-only cannot be used together");
  }
  if (style.nul_terminated && style.format != Format::kSimple) {
    return refuse_usage("--print0 can only be used with the output format simple");
  }
  return style;
}

/// A server counts without regard to filters on revisions, and knows no patterns. In these cases, the count
/// and the limit are applied here.
Result<RangeResponse> read_range(Client& client, RangeRequest request, const std::optional<Glob>& glob) {
  const bool counts = request.count_only();
  if (!glob && (!counts || !has_revision_filter(request))) return client.call(request);
  const std::int64_t limit = request.limit();
  request.set_count_only(false);
  request.set_keys_only(counts || request.keys_only());
  request.set_limit(0);
  ASSIGN_OR_RETURN(RangeResponse response, client.call(request));
  if (glob) glob->filter(response);
  response.set_count(response.kvs_size());
  if (counts) response.clear_kvs();
  response.set_more(limit > 0 && response.kvs_size() > limit);
  while (limit > 0 && response.kvs_size() > limit) response.mutable_kvs()->RemoveLast();
  return response;
}

/// Returns the response, or with --stream its last part, after the others have been printed.
Outcome<RangePart> read_last_part(const Context& context, const Style& style, const RangeRequest& request) {
  const bool streams = context.options.is_on("stream");
  TRY_ASSIGN(const auto glob, read_glob(context.options, context.options.arguments()));
  const bool can_stream = !has_revision_filter(request) && request.sort_target() == RangeRequest::KEY &&
                          request.sort_order() != RangeRequest::DESCEND;
  if (streams && !can_stream)
    return refuse_usage(
        "--stream cannot be used with filters on revisions, or with another order than by key");
  if (glob ? can_stream : streams && !request.count_only())
    return stream_range(context, request, glob,
                        [&](RangePart part) { print_part(context.io.out, style, std::move(part)); });
  TRY_ASSIGN(RangeResponse whole, read_range(context.client, request, glob));
  return RangePart{.response = std::move(whole)};
}

Outcome<ExitCode> run_get(Context& context) {
  TRY_ASSIGN(const Style style, read_style(context));
  TRY_ASSIGN(RangeRequest request, range_request(context.options));
  TRY_ASSIGN(const PastState state, past_state(context.client, context.options));
  request.set_revision(state.revision);
  const bool with_default = context.options.is_set("default");
  if (with_default && !request.range_end().empty())
    return refuse_usage("--default can only be used with a single key");
  TRY_ASSIGN(RangePart last, read_last_part(context, style, request));
  RangeResponse& response = last.response;
  const bool missing = last.is_first && response.kvs_size() == 0 && !style.count_only;
  if (missing && with_default) {
    auto& kv = *response.add_kvs();
    kv.set_key(request.key());
    kv.set_value(context.options.text("default"));
  }
  const bool excused = with_default || context.options.is_on("allow-missing");
  const bool is_empty = style.count_only ? response.count() == 0 : missing;
  print_part(context.io.out, style, std::move(last));
  if (is_empty && !excused && !has_revision_filter(request) && !context.options.is_on("glob")) {
    const auto explain = missing ? explain_missing_key : hint_at_similar_keys;
    explain(context, {request.key(), request.range_end()}, state.revision);
  }
  return missing && !excused ? kExitNo : kExitOk;
}

}  // namespace

extern const CommandList kGetCommand = {Command(
    run_get, kKeyFormats,
    {.name = "get",
     .arguments = "KEY [RANGE_END]",
     .summary = "Print a key, or the keys in a range",
     .details = "With RANGE_END, all keys from KEY up to, but not including, RANGE_END are printed.\n"
                "Exits with code 1 if no key was found.\n\n"
                "Only kvd supports --at. --stream needs little memory, but cannot sort keys or filter\n"
                "them by revision. --glob reads all keys that begin like the pattern.",
     .options = kGetOptions,
     .examples = "kvctl get cfg/x\n"
                 "kvctl get bin/blob -w raw | sha256sum\n"
                 "kvctl get app/ --prefix --print0 | xargs -0 -n2 printf '%s=%s\\n'\n"
                 "kvctl get 'app/*/port' --glob\n"
                 "kvctl get cfg/x --default none --print-value-only\n"
                 "kvctl get app/ --prefix --at '5 minutes ago'"})};

}  // namespace tools::kvctl

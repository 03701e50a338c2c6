// put, cas, del and incr. A value is an argument, or comes from a file or from standard input.
#include <algorithm>
#include <limits>
#include <span>
#include <string>

#include "libkv/client/pages.h"
#include "libraft/base/text.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/counter.h"
#include "tools/kvctl/keys/dropped_ttl.h"
#include "tools/kvctl/keys/hints.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/keys/slips.h"
#include "tools/kvctl/keys/streamed_range.h"
#include "tools/kvctl/output/output.h"
#include "tools/kvctl/transfer/batch_splitter.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::DeleteRangeResponse;
using etcdserverpb::PutRequest;

/// By default, a server accepts 128 operations in a transaction and in one that is nested in it together.
constexpr std::size_t kGroupKeysMax = 64;

/// Returns a value of `command`: the content of the file in the option `file_option` if that is set, and
/// otherwise the argument at `position`. Standard input stands in for a dash, and for a missing argument.
Outcome<std::string> value_argument(const Context& context, const CommandSpec& command,
                                    std::string_view file_option, std::size_t position) {
  const ParsedOptions& options = context.options;
  CommandWords arguments = options.arguments();
  const bool is_in_file = options.is_set(file_option);
  const bool is_argument = !is_in_file && position < arguments.size();
  if (is_argument &&
      (context.io.follows_etcd || !names_input(options, position, context.arguments_before_separator)))
    return arguments[position];
  const std::string where = is_in_file ? options.text(file_option) : "standard input";
  TRY_ASSIGN(std::string value, is_in_file ? read_value_file(where) : read_value(context.input(), where));
  if (!value.empty()) return value;
  // The program that should have written the value has probably failed.
  const auto place = arguments.begin() + static_cast<std::ptrdiff_t>(position);
  arguments.insert(is_argument ? arguments.erase(place) : place, "");
  return refuse_slip(context, command,
                     {(is_in_file ? "the file in --" + std::string(file_option) : where) + " is empty" +
                          (is_argument ? "; for a dash, add --literal" : "") + ". For an empty value",
                      {{{}, arguments}},
                      file_option});
}

constexpr std::array kOwnPutOptions = {
    text_option("ttl", "TIME", "delete the key after this time (seconds, or 1m30s)"),
    OptionSpec{.name = "print-rev", .help = "print the revision of the write instead of OK"},
};
constexpr auto kPutCommandOptions = concat(kPutRequestOptions, kConditionOptions, kOwnPutOptions);

Outcome<std::string> value_to_put(const Context& context) {
  const ParsedOptions& options = context.options;
  const std::array sources{options.arguments().size() > 1, options.is_set("value-file"),
                           options.is_on("ignore-value")};
  if (std::ranges::count(sources, true) > 1)
    return refuse_usage("only one of VALUE, --value-file and --ignore-value can be used");
  if (options.is_on("ignore-value")) return std::string();
  return value_argument(context, {.name = "put", .options = kPutCommandOptions}, "value-file", 1);
}

/// Prints only the revision with --print-rev, and otherwise the response in the selected format.
Outcome<ExitCode> send_put(Context& context, std::vector<etcdserverpb::Compare> compares,
                           PutRequest request) {
  const std::string key = request.key();
  const bool may_drop_ttl = leaves_no_lease(request) && !context.options.is_set("lease");
  TRY_ASSIGN(const auto response, write_if(context.client, std::move(compares), std::move(request)));
  if (context.options.is_on("print-rev")) {
    context.io.out << response.header().revision() << '\n';
  } else {
    print(context.io.out, style_of(context.settings), response);
  }
  if (may_drop_ttl) report_dropped_ttls(context, {key}, response.header().revision());
  return kExitOk;
}

/// Like send_put(), but with --ttl, the key gets a new lease.
Outcome<ExitCode> put_with_ttl(Context& context, const std::vector<etcdserverpb::Compare>& compares,
                               PutRequest request) {
  if (!context.options.is_set("ttl")) return send_put(context, compares, std::move(request));
  if (context.options.is_set("lease") || request.ignore_lease())
    return refuse_usage("--ttl cannot be used with --lease or --ignore-lease");
  TRY_ASSIGN(const auto ttl, read_ttl(context.options.text("ttl")));
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_ttl(ttl.count());
  const auto lease = context.client.call(grant, {}, kv::Idempotency::kIdempotent);
  if (!lease) return refuse(mark_not_applied(failure_of(lease.error())));
  request.set_lease(lease->id());
  auto outcome = send_put(context, compares, std::move(request));
  if (outcome && lease->ttl() > ttl.count())
    context.notify("the TTL is " + std::to_string(lease->ttl()) + "s, the shortest that the server grants");
  if (!outcome && outcome.error().exit == kExitConflict) {
    etcdserverpb::LeaseRevokeRequest revoke;
    revoke.set_id(lease->id());
    [[maybe_unused]] const auto revoked = context.client.call(revoke);  // otherwise it expires
  }
  return outcome;
}

Outcome<ExitCode> run_put(Context& context) {
  TRY_ASSIGN(PutRequest request, put_request(context.options, {}));
  TRY_ASSIGN(*request.mutable_value(), value_to_put(context));
  const auto compares = conditions(context.options, request.key());
  return put_with_ttl(context, compares, std::move(request));
}

constexpr std::array kOwnCasOptions = {
    text_option("ttl", "TIME", "delete the key after this time (seconds, or 1m30s)"),
    text_option("lease", "ID", "attach the key to this lease (hexadecimal)"),
    OptionSpec{.name = "ignore-lease", .help = "keep the current lease (default)"},
    OptionSpec{.name = "prev-kv", .help = "also print the previous key and value"},
    text_option("old-file", "FILE", "compare with the content of FILE; OLD must be omitted"),
    text_option("new-file", "FILE", "store the content of FILE; NEW must be omitted"),
    OptionSpec{.name = "literal", .help = "use OLD and NEW as given, even if they are - or start with @"},
    OptionSpec{.name = "print-rev", .help = "print the revision of the write instead of OK"},
};
constexpr auto kCasOptions = concat(kOwnCasOptions, kKeyOptions);

Outcome<ExitCode> run_cas(Context& context) {
  const CommandSpec command{.name = "cas", .arguments = "KEY OLD NEW", .options = kCasOptions};
  const ParsedOptions& options = context.options;
  const std::size_t new_position = options.is_set("old-file") ? 1 : 2;
  TRY(check_arguments(
      "kvctl", command,
      options.arguments().size() + (2 - new_position) + (options.is_set("new-file") ? 1U : 0U)));
  if (names_input(options, 1, context.arguments_before_separator) &&
      names_input(options, 2, context.arguments_before_separator))
    return refuse_usage("only one of OLD and NEW can come from standard input");
  TRY_ASSIGN(const std::string old_value, value_argument(context, command, "old-file", 1));
  TRY_ASSIGN(std::string new_value, value_argument(context, command, "new-file", new_position));
  TRY_ASSIGN(PutRequest request, put_request(context.options, std::move(new_value)));
  const auto is_unchanged = value_of(request.key()) == old_value;
  const auto is_set = [&](const char* option) { return context.options.is_set(option); };
  if (!is_set("lease") && !is_set("ttl") && !is_set("ignore-lease")) request.set_ignore_lease(true);
  return put_with_ttl(context, {is_unchanged}, std::move(request));
}

constexpr std::array kOwnDelOptions = {
    kGlobOption,
    OptionSpec{.name = "dry-run", .help = "only print the keys that would be deleted"},
};
constexpr auto kDelOptions = concat(kDeleteRequestOptions, kConditionOptions, kOwnDelOptions);

Outcome<ExitCode> preview_deletion(const Context& context, std::vector<etcdserverpb::Compare> compares,
                                   const KeyRange& range, const std::optional<Glob>& glob) {
  Style style = style_of(context.settings);
  style.keys_only = !context.options.is_on("prev-kv");
  etcdserverpb::RangeRequest request = get_op(range).request_range();
  request.set_keys_only(style.keys_only);
  std::ostream& out = context.io.out;
  const auto show = [&](RangePart part) {
    if (style.format != Format::kSimple || !style.keys_only) return print_part(out, style, std::move(part));
    for (const auto& kv : part.response.kvs())
      out << (style.hex ? hex_escape(kv.key()) : name_for(out, kv.key())) << '\n';
  };
  RangePart last;
  if (range.range_end.empty()) {
    TRY_ASSIGN(last.response, read_if(context.client, std::move(compares), std::move(request)));
  } else {
    TRY_ASSIGN(last, stream_range(context, request, glob, show));
  }
  const std::int64_t count = last.response.count();
  show(std::move(last));
  out.flush();
  context.notify("dry run: would delete " + std::to_string(count) + (count == 1 ? " key" : " keys"));
  if (count == 0 && !glob) hint_at_similar_keys(context, range, 0);
  return kExitOk;
}

/// Deletes `keys` in one transaction, and adds the result to `total`, which keeps the header of the first
/// deletion. Nesting lets more keys fit into the server's limit on operations.
Outcome<void> delete_keys(const Context& context, std::span<const std::string> keys,
                          DeleteRangeResponse& total) {
  etcdserverpb::TxnRequest request;
  etcdserverpb::TxnRequest* group = &request;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    if (keys.size() > kGroupKeysMax && i % kGroupKeysMax == 0)
      group = request.add_success()->mutable_request_txn();
    auto& deletion = *group->add_success()->mutable_request_delete_range();
    deletion.set_key(keys[i]);
    deletion.set_prev_kv(context.options.is_on("prev-kv"));
  }
  TRY_ASSIGN(const auto response, context.client.call(request));
  if (total.deleted() == 0) *total.mutable_header() = response.header();
  const auto add = [&total](const etcdserverpb::ResponseOp& one) {
    total.set_deleted(total.deleted() + one.response_delete_range().deleted());
    total.mutable_prev_kvs()->MergeFrom(one.response_delete_range().prev_kvs());
  };
  for (const auto& outer : response.responses()) {
    add(outer);
    std::ranges::for_each(outer.response_txn().responses(), add);
  }
  return {};
}

/// Adds to `total` even if it fails, because it may have deleted some of the keys by then.
Outcome<void> delete_matches(const Context& context, const Glob& glob, DeleteRangeResponse& total) {
  std::vector<std::string> keys;
  Pages pages(context.client, {.range = glob.range(), .keys_only = true});
  while (pages.more()) {
    auto page = outcome_of(pages.next());
    if (!page) return refuse(mark_not_applied(page.error()));
    glob.filter(*page);
    for (const auto& kv : page->kvs()) keys.push_back(kv.key());
    *total.mutable_header() = page->header();
  }
  BatchSplitter splitter;
  for (std::span<const std::string> rest = keys; !rest.empty();) {
    const auto batch = rest.first(std::min(rest.size(), kGroupKeysMax * kGroupKeysMax));
    TRY(splitter.write<std::string>(batch, [&](auto part) { return delete_keys(context, part, total); }));
    rest = rest.subspan(batch.size());
  }
  return {};
}

/// Prints the command that undoes a deletion of several keys. It selects the same keys in the revision
/// before, which are those that were deleted, and leaves out any that have been written since.
void offer_undo(const Context& context, const DeleteRangeResponse& response) {
  const ParsedOptions& options = context.options;
  const bool was_warned = options.arguments().size() == 2 && !options.is_on("range");  // as etcdctl
  if (response.deleted() < 2 || context.settings.quiet || !(context.io.err_is_terminal || was_warned)) return;
  CommandWords words{"restore-keys", "--if-absent",
                     "--rev=" + std::to_string(response.header().revision() - 1)};
  if (options.arguments().size() == 2) words.emplace_back("--range");
  for (const char* const name : {"prefix", "from-key", "glob", "all", "key-hex", "key-b64"}) {
    if (options.is_on(name)) words.push_back(std::string("--") + name);
  }
  // Shells differ in how control characters are quoted.
  const bool needs_hex =
      std::ranges::any_of(options.arguments(), [](auto& key) { return printable(key) != key; });
  if (needs_hex) words.emplace_back("--key-hex");
  words.emplace_back("--");
  const auto hex_of = [](unsigned char byte) { return format_hex(byte, 2); };
  for (const std::string& key : options.arguments())
    words.push_back(needs_hex ? raft::joined(key, "", hex_of) : key);
  context.io.out.flush();
  // With one write, because a later command of a pipeline may print to the same terminal.
  context.io.err << advice_message({"To undo this, run", {guarded_command(words)}},
                                   {context.cluster_options, response.header().cluster_id()}) +
                        '\n'
                 << std::flush;
}

Outcome<ExitCode> run_del(Context& context) {
  TRY_ASSIGN(auto request, delete_request(context.options));
  TRY_ASSIGN(const auto glob, read_glob(context.options, context.options.arguments()));
  auto compares = conditions(context.options, request.key());
  if (!compares.empty() && (glob || !request.range_end().empty()))
    return refuse_usage("the --if options can only be used with a single key");
  const KeyRange range{request.key(), request.range_end()};
  if (context.options.is_on("dry-run")) return preview_deletion(context, std::move(compares), range, glob);
  DeleteRangeResponse response;
  if (!glob) {
    TRY_ASSIGN(response, write_if(context.client, std::move(compares), std::move(request)));
  } else if (auto done = delete_matches(context, *glob, response); !done) {
    if (response.deleted() == 0) return refuse(done.error());
    offer_undo(context, response);
    return refuse(Failure{.exit = kExitUnknown,
                          .text = "only some of the keys were deleted: " + done.error().text,
                          .reason = done.error().reason});
  }
  print(context.io.out, style_of(context.settings), response);
  offer_undo(context, response);
  if (response.deleted() == 0 && !glob) hint_at_similar_keys(context, range, 0);
  return kExitOk;
}

Outcome<ExitCode> run_incr(Context& context) {
  const auto& arguments = context.options.arguments();
  TRY_ASSIGN(const std::string key, read_key(context.options, arguments[0]));
  const auto increment = arguments.size() > 1 ? parse_counter(arguments[1]) : std::optional<std::int64_t>(1);
  if (!increment) return refuse_usage("invalid N \"" + arguments[1] + "\": must be an integer");
  TRY_ASSIGN(const std::int64_t sum, add_to_counter(context.client, key, *increment));
  context.io.out << sum << '\n';
  return kExitOk;
}

}  // namespace

extern const CommandList kWriteCommands = {
    Command(
        run_put, kKeyFormats,
        {.name = "put",
         .arguments = "KEY [VALUE|-]",
         .summary = "Write a value to a key",
         .details = "VALUE is stored as given. If it is - or is omitted, standard input is stored, which\n"
                    "must not be empty; nor must the file in --value-file. A value that starts with @ needs\n"
                    "--literal, and one that starts with a dash must follow --, as must a dash itself.\n"
                    "As in etcd, the key loses its TTL unless --ignore-lease is given.\n"
                    "\n"
                    "With one of the --if options, the command is an atomic compare-and-swap: if a\n"
                    "condition does not hold, nothing is written, the key's current version and\n"
                    "revisions are printed to standard error, and the exit code is 2.",
         .options = kPutCommandOptions,
         .examples = "kvctl put cfg/x v1 --if-absent\n"
                     "rev=$(kvctl put cfg/x v2 --if-version 1 --print-rev)\n"
                     "kvctl put done/report 1 --if-absent --ttl 1h\n"
                     "kvctl put bin/blob --value-file picture.png",
         // check_for_slips() refuses further arguments, and shows how to quote them.
         .argument_count = ArgumentCount{.min = 1, .max = std::numeric_limits<std::size_t>::max()}}),
    Command(run_del, kKeyFormats,
            {.name = "del",
             .arguments = "KEY [RANGE_END]",
             .summary = "Delete a key, or the keys in a range",
             .details =
                 "Prints the number of deleted keys. It is not an error if that number is 0.\n"
                 "Deletes only KEY, unless --prefix, --from-key, --range or --glob selects more. A pattern\n"
                 "that begins with a wildcard needs --all. Up to 4,096 matches are deleted in one step.\n"
                 "\n"
                 "With one of the --if options, the command is an atomic compare-and-swap: if a\n"
                 "condition does not hold, nothing is deleted, the key's current version and\n"
                 "revisions are printed to standard error, and the exit code is 2.\n\n"
                 "The conditions are for a single key. --dry-run does not check the write permission.",
             .options = kDelOptions,
             .examples = "kvctl del cfg/x\n"
                         "kvctl del app/ --prefix --dry-run\n"
                         "kvctl del 'app/*.tmp' --glob\n"
                         "kvctl del lock/a --if-value \"$me\""}),
    Command(run_cas, kKeyFormats,
            {.name = "cas",
             .arguments = "KEY OLD NEW",
             .summary = "Compare and swap: replace a value if it is the expected one",
             .details = "Writes NEW to KEY if the current value is OLD, in one atomic step. Exits with\n"
                        "code 2 if KEY has another value or does not exist. As for kvctl put, OLD and NEW\n"
                        "may also be -. KEY keeps its TTL; --lease 0 removes it.",
             .options = kCasOptions,
             .examples = "kvctl cas leader node1 node2\n"
                         "kvctl cas cfg/x --old-file old.json --new-file new.json || [ $? -eq 2 ]",
             .argument_count = ArgumentCount{.min = 1, .max = 3}}),
    Command(
        run_incr, kNumberFormats,
        {.name = "incr",
         .arguments = "KEY [N]",
         .summary = "Increment an integer and print the result",
         .details = "Adds N (default: 1) to the integer stored in KEY, in one atomic step. A key that\n"
                    "does not exist counts as 0. Write -- before a negative N.\n"
                    "Exits with code 65 if the value is not an integer.\n\n"
                    "The key keeps its TTL. Conflicts are retried until --timeout expires; the exit code\n"
                    "is then 2.",
         .options = kKeyOptions,
         .examples = "id=$(kvctl incr next-id)\n"
                     "kvctl incr stock -- -3"})};

}  // namespace tools::kvctl

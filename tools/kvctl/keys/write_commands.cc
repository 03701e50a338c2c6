// put, cas, del and incr. A value is an argument, or comes from a file or from standard input.
#include <cerrno>
#include <cstring>
#include <fstream>
#include <istream>
#include <string>

#include "tools/common/files/line_reader.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/counter.h"
#include "tools/kvctl/keys/dropped_ttl.h"
#include "tools/kvctl/keys/hints.h"
#include "tools/kvctl/keys/requests.h"
#include "tools/kvctl/keys/slips.h"
#include "tools/kvctl/keys/streamed_range.h"
#include "tools/kvctl/keys/undo.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::PutRequest;

/// Higher than the limit of any server, so that a value that is too large is normally refused by the server.
constexpr std::size_t kValueBytesMax = 64U << 20;

Outcome<std::string> read_stream(std::istream& in, const std::string& where) {
  std::string value;
  switch (read_all(in, kValueBytesMax, value)) {
    case ReadAll::kDone:
      return value;
    case ReadAll::kTooLong:
      return refuse(kExitLimit, where + ": more than the limit of " + std::to_string(kValueBytesMax) +
                                    " bytes for a value");
    case ReadAll::kFailed:
      break;
  }
  return refuse(kExitIo, where + ": cannot be read");
}

/// Whether an argument stands for standard input. A dash right after -- does not. One that comes later does,
/// as in `put -- "$key" -`, where -- only protects the key.
bool names_input(const Context& context, std::size_t position) {
  return context.options.arguments()[position] == "-" && !context.options.is_on("literal") &&
         position != context.arguments_before_separator;
}

/// Reads a value that another program has produced. If there is none, that program has probably failed.
Outcome<std::string> read_produced_value(const Context& context, std::istream& in, const std::string& where,
                                         const std::string& otherwise = "") {
  TRY_ASSIGN(std::string value, read_stream(in, where));
  if (value.empty())
    warn_of_slip(
        context.io,
        printable(where) + " is empty, so the value is empty; if you mean that, write \"\"" + otherwise);
  return value;
}

/// Returns the value that an argument stands for: standard input (see names_input), the content of a file for
/// "@FILE", the text "@X" for "@@X", and otherwise, or with --literal, the argument itself. All bytes are
/// preserved. Fails with kExitNoInput, kExitIo or kExitLimit.
Outcome<std::string> read_value(const Context& context, std::size_t position) {
  const std::string& argument = context.options.arguments()[position];
  if (context.options.is_on("literal")) return argument;
  if (names_input(context, position))
    return read_produced_value(context, context.input(), "standard input", "; for a dash, add --literal");
  if (argument.starts_with("@@")) return argument.substr(1);
  if (!argument.starts_with('@')) return argument;
  const std::string path = argument.substr(1);
  errno = 0;
  std::ifstream file(path, std::ios::binary);
  if (!file) return refuse(kExitNoInput, path + ": " + std::strerror(errno == 0 ? ENOENT : errno));
  return read_produced_value(context, file, path);
}

constexpr std::array kOwnPutOptions = {
    text_option("ttl", "TIME", "delete the key after this time (seconds, or 1m30s)"),
    OptionSpec{.name = "literal", .help = "store VALUE as given, even if it is - or starts with @"},
    OptionSpec{.name = "print-rev", .help = "print the revision of the write instead of OK"},
};
constexpr auto kPutCommandOptions = concat(kPutRequestOptions, kConditionOptions, kOwnPutOptions);

Outcome<std::string> value_to_put(const Context& context) {
  const auto& arguments = context.options.arguments();
  if (context.options.is_on("ignore-value")) {
    if (arguments.size() > 1) return refuse_usage("--ignore-value and VALUE cannot be used together");
    return std::string();
  }
  if (arguments.size() > 1) return context.io.follows_etcd ? arguments[1] : read_value(context, 1);
  if (!context.io.follows_etcd) return read_produced_value(context, context.input(), "standard input");
  TRY_ASSIGN(std::string value, read_stream(context.input(), "standard input"));
  if (value.empty())
    return refuse_usage("VALUE is missing, and standard input is empty; for an empty value, write \"\"");
  return value;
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
  offer_undo_of_put(context, key, response.header());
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
    OptionSpec{.name = "literal", .help = "use OLD and NEW as given, even if they are - or start with @"},
    OptionSpec{.name = "print-rev", .help = "print the revision of the write instead of OK"},
};
constexpr auto kCasOptions = concat(kOwnCasOptions, kKeyOptions);

Outcome<ExitCode> run_cas(Context& context) {
  if (names_input(context, 1) && names_input(context, 2)) {
    return refuse_usage("only one of OLD and NEW can come from standard input");
  }
  TRY_ASSIGN(const std::string old_value, read_value(context, 1));
  TRY_ASSIGN(std::string new_value, read_value(context, 2));
  TRY_ASSIGN(PutRequest request, put_request(context.options, std::move(new_value)));
  const auto is_unchanged = value_of(request.key()) == old_value;
  const auto is_set = [&](const char* option) { return context.options.is_set(option); };
  if (!is_set("lease") && !is_set("ttl") && !is_set("ignore-lease")) request.set_ignore_lease(true);
  return put_with_ttl(context, {is_unchanged}, std::move(request));
}

constexpr std::array kOwnDelOptions = {
    OptionSpec{.name = "dry-run", .help = "only print the keys that would be deleted"},
};
constexpr auto kDelOptions = concat(kDeleteRequestOptions, kConditionOptions, kOwnDelOptions);

Outcome<ExitCode> preview_deletion(const Context& context, std::vector<etcdserverpb::Compare> compares,
                                   const KeyRange& range) {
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
    TRY_ASSIGN(last, stream_range(context, request, show));
  }
  const std::int64_t count = last.response.count();
  show(std::move(last));
  out.flush();
  context.notify("dry run: would delete " + std::to_string(count) + (count == 1 ? " key" : " keys"));
  if (count == 0) hint_at_similar_keys(context, range, 0);
  return kExitOk;
}

Outcome<ExitCode> run_del(Context& context) {
  TRY_ASSIGN(auto request, delete_request(context.options));
  auto compares = conditions(context.options, request.key());
  if (!compares.empty() && !request.range_end().empty())
    return refuse_usage("the --if options can only be used with a single key");
  const KeyRange range{request.key(), request.range_end()};
  if (context.options.is_on("dry-run")) return preview_deletion(context, std::move(compares), range);
  if (warn_of_implied_range(context.io, context.options)) pause_before_deletion(context);
  TRY_ASSIGN(const auto response, write_if(context.client, std::move(compares), std::move(request)));
  print(context.io.out, style_of(context.settings), response);
  ChangedKeys changed;
  changed.add(range, response);
  offer_undo(context, changed, response.header());
  if (response.deleted() == 0) hint_at_similar_keys(context, range, 0);
  return kExitOk;
}

Outcome<ExitCode> run_incr(Context& context) {
  const auto& arguments = context.options.arguments();
  TRY_ASSIGN(const std::string key, read_key(context.options, arguments[0]));
  const auto increment = arguments.size() > 1 ? parse_counter(arguments[1]) : std::optional<std::int64_t>(1);
  if (!increment) return refuse_usage("invalid N \"" + arguments[1] + "\": must be an integer");
  TRY_ASSIGN(const CounterSum sum, add_to_counter(context.client, key, *increment));
  context.io.out << sum.value << '\n';
  offer_undo_of_put(context, key, sum.header);
  return kExitOk;
}

}  // namespace

extern const CommandList kWriteCommands = {
    Command(
        run_put, kKeyFormats,
        {.name = "put",
         .arguments = "KEY [VALUE|-|@FILE]",
         .summary = "Write a value to a key",
         .details = "VALUE is stored as given. @FILE stands for the content of FILE, and - for\n"
                    "standard input, which is also read if VALUE is omitted. Write @@text for a value\n"
                    "that starts with @, or use --literal, and write -- before one that starts with a dash.\n"
                    "A dash right after -- is stored as a dash.\n"
                    "As in etcd, the key loses its TTL unless --ignore-lease is given.\n"
                    "\n"
                    "With one of the --if options, the command is an atomic compare-and-swap: if a\n"
                    "condition does not hold, nothing is written, the key's current version and\n"
                    "revisions are printed to standard error, and the exit code is 2.",
         .options = kPutCommandOptions,
         .examples = "kvctl put cfg/x v1 --if-absent\n"
                     "rev=$(kvctl put cfg/x v2 --if-version 1 --print-rev)\n"
                     "kvctl put done/report 1 --if-absent --ttl 1h\n"
                     "kvctl put bin/blob @picture.png"}),
    Command(run_del, kKeyFormats,
            {.name = "del",
             .arguments = "KEY [RANGE_END]",
             .summary = "Delete a key, or the keys in a range",
             .details = "Prints the number of deleted keys. It is not an error if that number is 0.\n"
                        "With RANGE_END, all keys from KEY up to, but not including, RANGE_END are deleted.\n"
                        "Unless --range confirms that, kvctl warns, and prints the command that undoes it.\n"
                        "\n"
                        "With one of the --if options, the command is an atomic compare-and-swap: if a\n"
                        "condition does not hold, nothing is deleted, the key's current version and\n"
                        "revisions are printed to standard error, and the exit code is 2.\n\n"
                        "The conditions are for a single key. --dry-run does not check the write permission.",
             .options = kDelOptions,
             .examples = "kvctl del cfg/x\n"
                         "kvctl del app/ --prefix --dry-run\n"
                         "kvctl del lock/a --if-value \"$me\""}),
    Command(run_cas, kKeyFormats,
            {.name = "cas",
             .arguments = "KEY OLD NEW",
             .summary = "Compare and swap: replace a value if it is the expected one",
             .details = "Writes NEW to KEY if the current value is OLD, in one atomic step. Exits with\n"
                        "code 2 if KEY has another value or does not exist. As for kvctl put, OLD and NEW\n"
                        "may also be @FILE or -. KEY keeps its TTL; --lease 0 removes it.",
             .options = kCasOptions,
             .examples = "kvctl cas leader node1 node2\n"
                         "kvctl cas cfg/x @old.json @new.json || [ $? -eq 2 ]"}),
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

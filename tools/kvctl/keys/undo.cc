#include "tools/kvctl/keys/undo.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "tools/common/output/text.h"
#include "tools/kvctl/keys/requests.h"

namespace tools::kvctl {
namespace {

/// A command with more keys would fill the screen.
constexpr int kNamedKeysMax = 100;

/// An argument cannot contain a NUL byte, and shells differ in how other control characters are quoted. Such
/// keys are written in hexadecimal.
AdvisedCommand command_with_keys(CommandWords name, CommandWords keys) {
  if (std::ranges::any_of(keys, [](const std::string& key) { return printable(key) != key; })) {
    name.emplace_back("--key-hex");
    for (std::string& key : keys) {
      std::string hex;
      for (const unsigned char byte : key) hex += format_hex(byte, 2);
      key = std::move(hex);
    }
  }
  return guarded_command(name, keys);
}

std::optional<mvccpb::KeyValue> key_at(Client& client, const std::string& key, std::int64_t revision) {
  etcdserverpb::RangeRequest request;
  request.set_key(key);
  request.set_revision(revision);
  auto response = client.call(request);
  if (!response || response->kvs().empty()) return std::nullopt;
  return std::move(*response->mutable_kvs(0));
}

/// restore-keys leaves a key alone that has its old value. So if the put at `revision` has only changed the
/// key's lease, it takes another put to undo that.
std::optional<AdvisedCommand> command_for_lease(Client& client, const std::string& key,
                                                std::int64_t revision) {
  const auto before = key_at(client, key, revision - 1);
  const auto after = before ? key_at(client, key, revision) : std::nullopt;
  if (!before || !after || before->value() != after->value() || before->lease() == after->lease())
    return std::nullopt;
  return command_with_keys({"put", "--ignore-value", "--lease=" + lease_text(before->lease())}, {key});
}

}  // namespace

void ChangedKeys::add(const etcdserverpb::PutRequest& request) {
  ranges.push_back({request.key(), ""});
  puts.push_back(request.key());
}

void ChangedKeys::add(const KeyRange& range, const etcdserverpb::DeleteRangeResponse& response) {
  if (response.deleted() > 0) ranges.push_back(range);
  deleted += response.deleted();
}

std::vector<AdvisedCommand> undo_commands(const ChangedKeys& changed, std::int64_t revision) {
  std::vector<AdvisedCommand> commands;
  const auto add = [&](const CommandWords& selection, CommandWords keys) {
    if (keys.empty()) return;
    CommandWords name{"restore-keys", "--rev=" + std::to_string(revision)};
    name.insert(name.end(), selection.begin(), selection.end());
    commands.push_back(command_with_keys(std::move(name), std::move(keys)));
  };
  CommandWords keys;
  CommandWords prefixes;
  for (const KeyRange& range : changed.ranges) {
    if (range.range_end.empty()) {
      keys.push_back(range.key);
    } else if (covers_all_keys(range)) {
      add({"--all"}, {""});
    } else if (range.range_end == prefix_range(range.key).range_end) {
      prefixes.push_back(range.key);
    } else if (range.range_end == std::string(1, '\0')) {
      add({"--from-key"}, {range.key});
    } else {
      add({"--range"}, {range.key, range.range_end});
    }
  }
  add({}, std::move(prefixes));
  add(changed.puts.empty() ? CommandWords{"--exact"} : CommandWords{"--delete-new", "--exact"},
      std::move(keys));
  return commands;
}

bool offers_undo(const Context& context, std::int64_t deleted) {
  return context.io.has_warned_of_slip ||
         (deleted > 1 && context.io.err_is_terminal && !context.settings.quiet);
}

void print_undo(const Context& context, std::uint64_t cluster, std::vector<AdvisedCommand> commands,
                const std::string& caveat) {
  if (commands.empty()) return;
  context.io.out.flush();
  const Advice advice{"To undo this" + caveat + ", run", std::move(commands)};
  // With one write, because a later command of a pipeline may print to the same terminal.
  context.io.err << advice_message(advice, {context.cluster_options, cluster}) + '\n' << std::flush;
}

void offer_undo(const Context& context, const ChangedKeys& changed,
                const etcdserverpb::ResponseHeader& header) {
  if (!offers_undo(context, changed.deleted)) return;
  std::vector<AdvisedCommand> commands = undo_commands(changed, header.revision() - 1);
  for (const std::string& key : changed.puts) {
    if (auto command = command_for_lease(context.client, key, header.revision()))
      commands.push_back(std::move(*command));
  }
  print_undo(context, header.cluster_id(), std::move(commands));
}

void offer_undo_of_put(const Context& context, const std::string& key,
                       const etcdserverpb::ResponseHeader& header) {
  offer_undo(context, ChangedKeys{.ranges = {{key, ""}}, .puts = {key}}, header);
}

void offer_undo(const Context& context, const etcdserverpb::LeaseTimeToLiveResponse& lease,
                const etcdserverpb::ResponseHeader& header) {
  if (lease.keys().empty() || !offers_undo(context, lease.keys_size())) return;
  ChangedKeys changed;
  std::string caveat;
  if (lease.keys_size() <= kNamedKeysMax) {
    for (const std::string& key : lease.keys()) changed.ranges.push_back({key, ""});
  } else {
    const auto [first, last] = std::ranges::minmax_element(lease.keys());
    const std::string prefix(first->begin(), std::ranges::mismatch(*first, *last).in1);
    changed.ranges.push_back(prefix_range(prefix));
    caveat = ", and all later changes of other keys with the same prefix";
  }
  std::vector<AdvisedCommand> commands = undo_commands(changed, header.revision() - 1);
  commands.insert(commands.begin(), guarded_command({"lease", "grant", "--id=" + lease_text(lease.id())},
                                                    {std::to_string(lease.grantedttl())}));
  print_undo(context, header.cluster_id(), std::move(commands), caveat);
}

}  // namespace tools::kvctl

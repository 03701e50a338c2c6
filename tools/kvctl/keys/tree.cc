// ls, tree and du: the commands that treat keys as paths.
#include <algorithm>
#include <iomanip>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "libkv/client/pages.h"
#include "tools/common/keys/key_usage.h"
#include "tools/common/output/format.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/glob.h"
#include "tools/kvctl/keys/hints.h"
#include "tools/kvctl/keys/history.h"
#include "tools/kvctl/leases/lease_calls.h"
#include "tools/kvctl/output/output.h"

namespace tools::kvctl {
namespace {

constexpr auto kTreeOptions = concat(kPrefixOption, kDelimiterOption, kPastStateOptions);

struct TreeOptions {
  std::string prefix;
  std::string delimiter;
  PagesOptions keys;       ///< reads the keys below the prefix, without their values
  std::size_t hidden = 0;  ///< ls and tree leave out the prefix up to its last delimiter
};

Outcome<TreeOptions> tree_options(const Context& context) {
  TreeOptions options{.prefix = {}, .delimiter = context.options.text("delim")};
  TRY_ASSIGN(options.prefix, prefix_argument(context.options, 0));
  if (options.delimiter.empty()) return refuse_usage("--delim must not be empty");
  TRY_ASSIGN(const PastState state, past_state(context.client, context.options));
  if (const std::size_t parent = options.prefix.rfind(options.delimiter); parent != std::string::npos)
    options.hidden = parent + options.delimiter.size();
  options.keys = {.range = prefix_range(options.prefix),
                  .revision = state.revision,
                  .keys_only = true,
                  .serializable = context.settings.serializable};
  return options;
}

ExitCode report_no_keys(const Context& context, const TreeOptions& options) {
  hint_at_similar_keys(context, options.keys.range, options.keys.revision);
  return kExitNo;
}

constexpr auto kLsOptions =
    concat(kTreeOptions,
           std::array{kGlobOption,
                      OptionSpec{.name = "long",
                                 .letter = 'l',
                                 .help = "also print the size, remaining TTL and revision of each key"}});

struct ListedName {
  std::string name;
  const mvccpb::KeyValue* kv = nullptr;  ///< null for a directory
};

/// Prints the names that ls finds, page by page.
class NamePrinter {
 public:
  explicit NamePrinter(const Context& context) : context_(context), out_(context.io.out) {}

  Outcome<void> print(const std::vector<ListedName>& names) {
    const auto shown_lease = [this](const ListedName& one) {
      return is_long_ && one.kv != nullptr ? one.kv->lease() : 0;
    };
    std::set<std::int64_t> leases;
    for (const ListedName& one : names) leases.insert(shown_lease(one));
    leases.erase(0);
    TRY_ASSIGN(LeaseTimes times, lease_calls_.look_up(leases));
    for (const ListedName& one : names) {
      const std::int64_t lease = shown_lease(one);
      print_name(one.name, one.kv, lease == 0 ? std::nullopt : std::optional(times[lease].remaining));
    }
    return {};
  }

  [[nodiscard]] bool has_printed() const { return has_printed_; }

 private:
  using Cells = std::array<std::string, 3>;
  static constexpr int kCellWidth = 10;

  /// `ttl` is 0 if the lease has ended. In the format json, the first name opens the array.
  void print_name(const std::string& name, const mvccpb::KeyValue* kv,
                  const std::optional<std::int64_t>& ttl) {
    const bool is_first = !std::exchange(has_printed_, true);
    const Format format = context_.settings.format;
    if (format == Format::kJson) out_ << (is_first ? '[' : ',') << json_of(name, kv, ttl);
    if (format == Format::kJsonl) out_ << json_of(name, kv, ttl) << '\n';
    if (format != Format::kSimple) return;
    if (is_long_ && is_first && is_for_people(out_)) print_cells({"SIZE", "TTL", "REVISION"}) << "NAME\n";
    if (is_long_) print_cells(kv == nullptr ? Cells{"-", "-", "-"} : cells_of(*kv, ttl));
    out_ << name_for(out_, name) << '\n';
  }

  [[nodiscard]] std::string json_of(const std::string& name, const mvccpb::KeyValue* kv,
                                    const std::optional<std::int64_t>& ttl) const {
    JsonWriter json;
    json.begin_object();
    json.member("name", name);
    json.key("directory").boolean(kv == nullptr);
    if (is_long_ && kv != nullptr)
      json.key("bytes").unsigned_number(kv->value().size()).key("mod_revision").number(kv->mod_revision());
    if (ttl) json.key("ttl").number(*ttl);
    return json.end_object().take();
  }

  [[nodiscard]] Cells cells_of(const mvccpb::KeyValue& kv, const std::optional<std::int64_t>& ttl) const {
    const std::string revision = std::to_string(kv.mod_revision());
    if (!is_for_people(out_))
      return {std::to_string(kv.value().size()), ttl ? std::to_string(*ttl) : "-", revision};
    return {format_bytes(kv.value().size()), ttl ? format_duration(std::chrono::seconds(*ttl)) : "-",
            revision};
  }

  std::ostream& print_cells(const Cells& cells) {
    const bool is_aligned = is_for_people(out_);
    for (const std::string& cell : cells)
      out_ << std::setw(is_aligned ? kCellWidth : 0) << cell << (is_aligned ? "  " : "\t");
    return out_;
  }

  const Context& context_;
  std::ostream& out_;
  const bool is_long_ = context_.options.is_on("long");
  LeaseCalls lease_calls_{context_.client};
  bool has_printed_ = false;
};

Outcome<ExitCode> run_ls(Context& context) {
  const Format format = context.settings.format;
  TRY_ASSIGN(TreeOptions tree, tree_options(context));
  tree.keys.keys_only = !context.options.is_on("long");
  TRY_ASSIGN(const auto glob, read_glob(context.options, context.options.arguments()));
  if (glob) tree.keys.range = glob->range();
  NamePrinter printer(context);
  Pages pages(context.client, tree.keys);
  std::string directory;  // prefix of the last directory that was printed
  while (pages.more()) {
    TRY_ASSIGN(auto page, pages.next());
    if (glob) glob->filter(page);
    std::vector<ListedName> names;
    for (const auto& kv : page.kvs()) {
      if (!directory.empty() && kv.key().starts_with(directory)) continue;
      const auto end = kv.key().find(tree.delimiter, tree.prefix.size());
      const bool is_directory = !glob && end != std::string::npos;
      if (is_directory) directory = kv.key().substr(0, end + tree.delimiter.size());
      const std::string& path = is_directory ? directory : kv.key();
      names.push_back({path.substr(glob ? 0 : tree.hidden), is_directory ? nullptr : &kv});
    }
    TRY(printer.print(names));
    // The remaining keys of this directory do not have to be read.
    const bool inside = page.kvs_size() > 0 && !directory.empty() &&
                        page.kvs(page.kvs_size() - 1).key().starts_with(directory);
    if (pages.more() && inside) pages.skip_prefix(directory);
  }
  const bool found = printer.has_printed();
  if (format == Format::kJson) context.io.out << (found ? "]\n" : "[]\n");
  return found ? kExitOk : glob ? kExitNo : report_no_keys(context, tree);
}

constexpr auto kTreeCommandOptions = concat(kTreeOptions, kDepthOptions);

struct Branch {
  std::map<std::string, Branch> children;  ///< by name; names of directories end with the delimiter
};

struct Drawing {
  std::ostream& out;
  std::uint64_t directories = 0;
  std::uint64_t keys = 0;
};

/// Adds the path of a key, with at most `depth` levels of directories. Below kLevelsMax levels, the rest of
/// the path is one name.
void add_path(Branch& root, const TreeOptions& options, std::string_view path, std::uint64_t depth) {
  Branch* at = &root;
  for (std::uint64_t level = 1; !path.empty(); ++level) {
    const auto end = path.find(options.delimiter);
    if (end == std::string_view::npos || level > kLevelsMax) {
      at->children.try_emplace(std::string(path));
      return;
    }
    const std::size_t length = end + options.delimiter.size();
    at = &at->children[std::string(path.substr(0, length))];
    if (depth != 0 && level >= depth) return;
    path.remove_prefix(length);
  }
}

/// The depth of the recursion is limited by kLevelsMax.
void draw(Drawing& drawing, const Branch& branch, const std::string& indent, std::string_view delimiter) {
  for (auto child = branch.children.begin(); child != branch.children.end(); ++child) {
    const bool last = std::next(child) == branch.children.end();
    const std::string& name = child->first;
    ++(name.ends_with(delimiter) ? drawing.directories : drawing.keys);
    drawing.out << indent << (last ? "└── " : "├── ") << utf8_name_for(drawing.out, name) << '\n';
    draw(drawing, child->second, indent + (last ? "    " : "│   "), delimiter);
  }
}

Outcome<ExitCode> run_tree(Context& context) {
  TRY_ASSIGN(const TreeOptions options, tree_options(context));
  const auto depth = static_cast<std::uint64_t>(context.options.number("depth"));
  Branch root;
  const auto visit = [&](const mvccpb::KeyValue& kv) {
    add_path(root, options, std::string_view(kv.key()).substr(options.hidden), depth);
  };
  TRY(for_each_key(context.client, options.keys, visit));
  context.io.out << (options.hidden == 0 ? "."
                                         : name_for(context.io.out, options.prefix.substr(0, options.hidden)))
                 << '\n';
  Drawing drawing{context.io.out};
  draw(drawing, root, "", options.delimiter);
  context.notify(std::to_string(drawing.directories) +
                 (drawing.directories == 1 ? " directory, " : " directories, ") +
                 count_with_noun(drawing.keys, "key"));
  return root.children.empty() ? report_no_keys(context, options) : kExitOk;
}

constexpr auto kDuOptions = concat(kTreeOptions, kDepthOptions, kUsageOptions);

struct KeySize {
  std::uint64_t bytes = 0;  ///< without the key, which KeyUsage adds
  std::int64_t changes = 0;
};

/// Adds all versions of the keys up to `last` (0: the latest revision) that have not been compacted.
Outcome<void> add_history(Client& client, const KeyRange& range, std::int64_t last, KeyUsage& usage) {
  Pages latest(client, {.range = {range.key}, .revision = last, .keys_only = true});
  TRY(latest.next());
  TRY_ASSIGN(const std::int64_t oldest, oldest_revision(client, range.key, latest.revision()));
  std::map<std::string, KeySize> sizes;
  const auto add = [&sizes](const mvccpb::KeyValue& kv) {
    KeySize& size = sizes[kv.key()];
    size.bytes += kv.value().size() + (size.changes++ == 0 ? 0 : kv.key().size());
  };
  TRY(for_each_key(client, {.range = range, .revision = oldest}, add));
  TRY(replay_history(client, {.range = range, .revision = oldest + 1}, latest.revision(),
                     [&add](const mvccpb::Event& event) { add(event.kv()); }));
  for (const auto& [key, size] : sizes) usage.add(key, size.bytes, size.changes);
  return {};
}

Outcome<ExitCode> run_du(Context& context) {
  TRY_ASSIGN(TreeOptions options, tree_options(context));
  options.keys.keys_only = false;
  KeyUsage usage({.prefix = options.prefix,
                  .delimiter = options.delimiter,
                  .depth = static_cast<std::uint64_t>(context.options.number("depth")),
                  .largest = static_cast<std::size_t>(context.options.number("largest"))});
  const auto visit = [&](const mvccpb::KeyValue& kv) {
    usage.add(kv.key(), kv.value().size(), kv.version());
  };
  if (context.options.is_on("all-revisions")) {
    TRY(add_history(context.client, options.keys.range, options.keys.revision, usage));
  } else {
    TRY(for_each_key(context.client, options.keys, visit));
  }
  TRY(usage.print(context.io.out, "kvctl du", context.settings.format));
  if (auto* notices = context.notices()) *notices << usage.notice();
  return usage.empty() ? report_no_keys(context, options) : kExitOk;
}

}  // namespace

extern const CommandList kTreeCommands = {
    Command(run_ls, kJsonFormats,
            {.name = "ls",
             .arguments = "[PREFIX]",
             .summary = "List keys like the files in a directory",
             .details = "Treats keys as paths and lists the names that begin with PREFIX, up to the next\n"
                        "delimiter. To list a directory, end PREFIX with the delimiter.\n"
                        "Exits with code 1 if no key was found.\n\n"
                        "With --glob, lists the whole keys that match.\n"
                        "In a pipe, --long prints bytes and seconds, separated by tabs.",
             .options = kLsOptions,
             .examples = "kvctl ls\n"
                         "kvctl ls -l app/cfg/\n"
                         "kvctl ls a. --delim . -w jsonl"}),
    Command(run_tree, kTextFormat,
            {.name = "tree",
             .arguments = "[PREFIX]",
             .summary = "Print keys as a tree of directories",
             .details = "Exits with code 1 if no key was found.",
             .options = kTreeCommandOptions,
             .examples = "kvctl tree app/ --depth 2"}),
    Command(run_du, kTableFormats,
            {.name = "du",
             .arguments = "[PREFIX]",
             .summary = "Print the size and number of keys, by directory",
             .details = "Prints for each directory the size of its keys and values, the number of\n"
                        "keys, and how often these keys have been written since they were created. Only\n"
                        "--all-revisions includes older ones. Exits with code 1 if no key was found.",
             .options = kDuOptions,
             .examples = "kvctl du --depth 1 | sort -n\n"
                         "kvctl du --all-revisions --largest 10 -w table"})};

}  // namespace tools::kvctl

// ls, tree and du: the commands that treat keys as paths.
#include <map>
#include <string>

#include "libkv/client/pages.h"
#include "tools/common/keys/key_usage.h"
#include "tools/common/output/format.h"
#include "tools/common/output/layout.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/history.h"

namespace tools::kvctl {
namespace {

constexpr auto kTreeOptions = concat(kDelimiterOption, kPastStateOptions);

struct TreeOptions {
  std::string prefix;
  std::string delimiter;
  PagesOptions keys;       ///< reads the keys below the prefix, without their values
  std::size_t hidden = 0;  ///< bytes at the beginning of the keys that ls and tree leave out
};

Outcome<std::int64_t> count_below(const Context& context, const std::string& prefix, std::int64_t revision) {
  const KeyRange range = prefix_range(prefix);
  etcdserverpb::RangeRequest request;
  request.set_key(range.key);
  request.set_range_end(range.range_end);
  request.set_revision(revision);
  request.set_count_only(true);
  request.set_serializable(context.settings.serializable);
  TRY_ASSIGN(const auto response, context.client.call(request));
  return response.count();
}

/// People write a directory without the delimiter at its end, as in a shell.
Outcome<void> enter_directory(const Context& context, std::int64_t revision, TreeOptions& options) {
  if (options.prefix.empty() || options.prefix.ends_with(options.delimiter)) return {};
  const std::string directory = options.prefix + options.delimiter;
  TRY_ASSIGN(const std::int64_t inside, count_below(context, directory, revision));
  if (inside == 0) {
    const std::size_t parent = options.prefix.rfind(options.delimiter);
    options.hidden = parent == std::string::npos ? 0 : parent + options.delimiter.size();
    return {};
  }
  // The user may have permission only for the directory.
  if (count_below(context, options.prefix, revision).value_or(0) > inside)
    context.notify("showing " + quote(directory) + "; other keys also begin with " + quote(options.prefix));
  options.prefix = directory;
  options.hidden = directory.size();
  return {};
}

Outcome<TreeOptions> tree_options(const Context& context) {
  TreeOptions options{.prefix = {}, .delimiter = context.options.text("delim")};
  if (!context.options.arguments().empty()) options.prefix = context.options.arguments()[0];
  if (options.delimiter.empty()) return refuse_usage("--delim must not be empty");
  TRY_ASSIGN(const PastState state, past_state(context.client, context.options));
  options.hidden = options.prefix.size();
  const Format format = context.settings.format;
  if (is_for_people(context.io.out) && (format == Format::kSimple || format == Format::kTable))
    TRY(enter_directory(context, state.revision, options));
  options.keys = {.range = prefix_range(options.prefix),
                  .revision = state.revision,
                  .keys_only = true,
                  .serializable = context.settings.serializable};
  return options;
}

/// Prints a name for ls. In the format json, the first one opens the array.
void print_name(std::ostream& out, Format format, const std::string& name, bool is_directory, bool is_first) {
  if (format == Format::kSimple) {
    out << name_for(out, name) << '\n';
    return;
  }
  JsonWriter json;
  json.begin_object();
  json.member("name", name);
  json.key("directory").boolean(is_directory).end_object();
  if (format == Format::kJsonl) {
    out << json.text() << '\n';
  } else {
    out << (is_first ? "[" : ",") << json.text();
  }
}

Outcome<ExitCode> run_ls(Context& context) {
  const Format format = context.settings.format;
  TRY_ASSIGN(const TreeOptions tree, tree_options(context));
  Pages pages(context.client, tree.keys);
  std::string directory;  // prefix of the last directory that was printed
  bool found = false;
  while (pages.more()) {
    TRY_ASSIGN(const auto page, pages.next());
    for (const auto& kv : page.kvs()) {
      if (!directory.empty() && kv.key().starts_with(directory)) continue;
      const auto end = kv.key().find(tree.delimiter, tree.prefix.size());
      const bool is_directory = end != std::string::npos;
      if (is_directory) directory = kv.key().substr(0, end + tree.delimiter.size());
      const std::string& path = is_directory ? directory : kv.key();
      print_name(context.io.out, format, path.substr(tree.hidden), is_directory, !found);
      found = true;
    }
    // The remaining keys of this directory do not have to be read.
    const bool inside = page.kvs_size() > 0 && !directory.empty() &&
                        page.kvs(page.kvs_size() - 1).key().starts_with(directory);
    if (pages.more() && inside) pages.skip_prefix(directory);
  }
  if (format == Format::kJson) context.io.out << (found ? "]\n" : "[]\n");
  return found ? kExitOk : kExitNo;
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
  context.notify(std::to_string(drawing.directories) + " directories, " + std::to_string(drawing.keys) +
                 " keys");
  return root.children.empty() ? kExitNo : kExitOk;
}

constexpr std::array kOwnDuOptions = {
    OptionSpec{.name = "history", .help = "also count older revisions, and keys that were deleted"},
    count_option("largest", "N", "print the N largest keys instead of directories"),
};
constexpr auto kDuOptions = concat(kTreeOptions, kDepthOptions, kOwnDuOptions);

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
  if (context.options.is_on("history")) {
    TRY(add_history(context.client, options.keys.range, options.keys.revision, usage));
  } else {
    TRY(for_each_key(context.client, options.keys, visit));
  }
  TRY(usage.print(context.io.out, "kvctl du", context.settings.format));
  if (auto* notices = context.notices()) *notices << usage.notice();
  return usage.empty() ? kExitNo : kExitOk;
}

}  // namespace

extern const CommandList kTreeCommands = {
    Command(
        run_ls, kJsonFormats,
        {.name = "ls",
         .arguments = "[PREFIX]",
         .summary = "List keys like the files in a directory",
         .details = "Treats keys as paths and lists the names directly below PREFIX. Names of\n"
                    "directories end with the delimiter. Scripts must write it at the end of PREFIX, too.\n"
                    "Exits with code 1 if no key was found.",
         .options = kTreeOptions,
         .examples = "kvctl ls\n"
                     "kvctl ls app/cfg/\n"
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
                        "--history includes older revisions. Exits with code 1 if no key was found.",
             .options = kDuOptions,
             .examples = "kvctl du --depth 1 | sort -n\n"
                         "kvctl du --history --largest 10 -w table"})};

}  // namespace tools::kvctl

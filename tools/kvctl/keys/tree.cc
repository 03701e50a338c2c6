// tree: prints the keys below a prefix as a tree of directories.
#include <map>
#include <memory>

#include "libkv/client/pages.h"
#include "tools/common/output/terminal.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/tree_options.h"

namespace tools::kvctl {
namespace {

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
    add_path(root, options, std::string_view(kv.key()).substr(options.prefix.size()), depth);
  };
  TRY(for_each_key(context.client,
                   {.range = prefix_range(options.prefix),
                    .revision = options.revision,
                    .keys_only = true,
                    .serializable = context.settings.serializable},
                   visit));
  context.io.out << (options.prefix.empty() ? "." : name_for(context.io.out, options.prefix)) << '\n';
  Drawing drawing{context.io.out};
  draw(drawing, root, "", options.delimiter);
  context.notify(std::to_string(drawing.directories) + " directories, " + std::to_string(drawing.keys) +
                 " keys");
  return root.children.empty() ? kExitNo : kExitOk;
}

}  // namespace

Command tree_command() {
  return {.spec = {.name = "tree",
                   .arguments = "[PREFIX]",
                   .summary = "Print keys as a tree of directories",
                   .details = "Exits with code 1 if no key was found.",
                   .options = kTreeCommandOptions,
                   .examples = "kvctl tree app/ --depth 2"},
          .run = run_tree};
}

}  // namespace tools::kvctl

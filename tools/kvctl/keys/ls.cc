// ls: lists the names directly below a prefix, like the files in a directory.
#include "libkv/client/pages.h"
#include "tools/common/output/json_writer.h"
#include "tools/common/output/terminal.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/tree_options.h"

namespace tools::kvctl {
namespace {

class NamePrinter {
 public:
  NamePrinter(std::ostream& out, Format format) : out_(out), format_(format) {}

  void print(const std::string& name, bool directory) {
    if (format_ == Format::kSimple) {
      out_ << name_for(out_, name) << '\n';
      return;
    }
    JsonWriter json;
    json.begin_object();
    json.member("name", name);
    json.key("directory").boolean(directory).end_object();
    if (format_ == Format::kJsonl) {
      out_ << json.text() << '\n';
    } else {
      out_ << (std::exchange(any_, true) ? "," : "[") << json.text();
    }
  }
  void end() {
    if (format_ == Format::kJson) out_ << (any_ ? "]\n" : "[]\n");
  }

 private:
  std::ostream& out_;
  const Format format_;
  bool any_ = false;
};

Outcome<ExitCode> run_ls(Context& context) {
  const Format format = context.settings.format;
  TRY_ASSIGN(const TreeOptions tree, tree_options(context));
  Pages pages(context.client, {.range = prefix_range(tree.prefix),
                               .revision = tree.revision,
                               .keys_only = true,
                               .serializable = context.settings.serializable});
  NamePrinter names(context.io.out, format);
  std::string directory;  // prefix of the last directory that was printed
  bool found = false;
  while (pages.more()) {
    TRY_ASSIGN(const auto page, pages.next());
    for (const auto& kv : page.kvs()) {
      found = true;
      if (!directory.empty() && kv.key().starts_with(directory)) continue;
      const std::string relative = kv.key().substr(tree.prefix.size());
      const auto end = relative.find(tree.delimiter);
      if (end == std::string::npos) {
        names.print(relative, false);
        continue;
      }
      const std::string name = relative.substr(0, end + tree.delimiter.size());
      directory = tree.prefix + name;
      names.print(name, true);
    }
    // The remaining keys of this directory do not have to be read.
    const bool inside = page.kvs_size() > 0 && !directory.empty() &&
                        page.kvs(page.kvs_size() - 1).key().starts_with(directory);
    if (pages.more() && inside) pages.skip_prefix(directory);
  }
  names.end();
  return found ? kExitOk : kExitNo;
}

}  // namespace

Command ls_command() {
  return {.spec = {.name = "ls",
                   .arguments = "[PREFIX]",
                   .summary = "List keys like the files in a directory",
                   .details = "Treats keys as paths and lists the names directly below PREFIX. Names of\n"
                              "directories end with the delimiter. Exits with code 1 if no key was found.",
                   .options = kTreeOptions,
                   .examples = "kvctl ls\n"
                               "kvctl ls app/cfg/\n"
                               "kvctl ls a. --delim . -w jsonl"},
          .run = run_ls};
}

}  // namespace tools::kvctl

// edit: opens a value in a text editor, and writes it back if no other client has changed it.

#include <csignal>
#include <fstream>
#include <sstream>

#include "tools/common/files/scratch_directory.h"
#include "tools/common/output/text.h"
#include "tools/common/process/child.h"
#include "tools/kvctl/advice.h"
#include "tools/kvctl/cluster/identity.h"
#include "tools/kvctl/command.h"
#include "tools/kvctl/keys/requests.h"

namespace tools::kvctl {
namespace {

Outcome<void> write_draft(const std::string& path, const std::string& value) {
  std::ofstream out(path, std::ios::binary);
  out << value;
  out.close();
  if (!out) return refuse(kExitIo, path + ": cannot be written");
  return {};
}

std::string editor() {
  for (const char* const name : {"KVCTL_EDITOR", "VISUAL", "EDITOR"}) {
    if (std::string value = process_environment(name).value_or(""); !value.empty()) return value;
  }
  return "vi";
}

/// The editor is run by a shell, because its setting may contain options.
Outcome<void> run_editor(const std::string& path) {
  // Ctrl-C is meant for the editor, which receives the signal as well. A handler is used because, unlike
  // SIG_IGN, it is not inherited by the editor.
  const auto before = std::signal(SIGINT, [](int) {});
  const auto exit = run_child({.words = {"/bin/sh", "-c", editor() + " \"$0\"", path}});
  std::signal(SIGINT, before);
  if (!exit) return refuse(exit.error());
  if (*exit == 0) return {};
  return refuse(kExitNo, "the editor (" + editor() + ") failed with exit code " + std::to_string(*exit) +
                             "; nothing was written" +
                             (*exit == kExitNotFound ? "; set EDITOR to an editor that is installed" : ""));
}

/// Returns the edited value. Text editors end a file with a newline, which is removed if the old value
/// `before` did not end with one.
Outcome<std::string> read_draft(const std::string& path, const std::string& before) {
  std::ifstream in(path, std::ios::binary);
  std::ostringstream content;
  content << in.rdbuf();
  if (!in) return refuse(kExitNoInput, path + ": cannot be read");
  std::string text = std::move(content).str();
  if (text.ends_with('\n') && !before.ends_with('\n')) text.pop_back();
  return text;
}

Outcome<ExitCode> write_back(Context& context, const std::string& key, std::int64_t mod_revision,
                             std::string value) {
  auto write = put_op(key, std::move(value)).request_put();
  write.set_ignore_lease(mod_revision != 0);
  TRY(write_if(context.client, {mod_revision_of(key) == mod_revision}, std::move(write)));
  context.io.out << "OK\n";
  return kExitOk;
}

Outcome<ExitCode> run_edit(Context& context) {
  const std::string& name = context.options.arguments()[0];
  TRY_ASSIGN(const std::string key, read_key(context.options, name));
  TRY_ASSIGN(const auto found, context.client.get(key));
  const mvccpb::KeyValue kv = found.value_or(mvccpb::KeyValue());
  ScratchDirectory directory;
  TRY(directory.create_for_draft("kvctl-edit"));
  const std::string path = directory.path() + "/value";
  TRY(write_draft(path, kv.value()));
  const auto editor_result = run_editor(path);
  TRY_ASSIGN(const std::string value, read_draft(path, kv.value()));
  const bool changed = value != kv.value();
  if (editor_result && !changed) {
    context.notify("no changes were made");
    return kExitOk;
  }
  // An empty file is more often the result of a failed save than intended.
  if (editor_result && value.empty()) {
    CommandWords put{"put"};
    if (context.options.is_on("key-hex")) put.emplace_back("--key-hex");
    if (context.options.is_on("key-b64")) put.emplace_back("--key-b64");
    const Advice advice{"To store an empty value, run", {guarded_command(put, {name, ""})}};
    return refuse(kExitNo, "the file is empty; nothing was written. " +
                               advice_message(advice, {context.cluster_options,
                                                       cluster_id_of(context.client).value_or(0)}));
  }
  auto written =
      editor_result ? write_back(context, key, kv.mod_revision(), value) : refuse(editor_result.error());
  if (written || !changed) return written;
  // The user's changes must not be lost.
  directory.keep();
  written.error().text += "; your changes were saved in " + path;
  return written;
}

}  // namespace

extern const CommandList kEditCommand = {
    Command(run_edit, kTextFormat,
            {.name = "edit",
             .arguments = "KEY",
             .summary = "Edit the value of a key in a text editor",
             .details = "Opens the value in $KVCTL_EDITOR, $VISUAL, $EDITOR or vi, and writes it back when\n"
                        "the editor exits. Nothing is written if the editor fails, if the value was not\n"
                        "changed, or if the file is empty. If another client has changed the key in the\n"
                        "meantime, kvctl exits with code 2 and keeps the edited file.\n"
                        "\n"
                        "Text editors end a file with a newline. It is removed if the original value did\n"
                        "not end with one.\n\n"
                        "The key keeps its TTL.",
             .options = kKeyOptions,
             .examples = "EDITOR=nano kvctl edit cfg/x"})};

}  // namespace tools::kvctl

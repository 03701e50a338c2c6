// Finds the home of a data directory: the folder with the identity and the database.
//
// A directory may have the current layout or the flat one of releases up to 0.2, and it may be empty, belong
// to etcd, or be in the middle of a conversion (FORMAT.md). A member that looked in the wrong place would
// take it for empty. So the server and all tools ask resolve(), where the first of these rules that applies
// decides:
//   1. If member/snap/db has an identity, it is the home.
//   2. If the root has flat data, and member/snap/kvd has no identity, the root is the home. The root has
//      flat data if its file `identity` is not the guard, the stand-in that stops older releases. If it has
//      no such file, one of kSignsOfFlatLayout is enough.
//   3. If member/snap/db is no directory, the home is member/snap/kvd, if that exists, or if member/snap/db
//      is another file than kvd's placeholder, such as etcd's database or the socket for k0s.
//   4. Otherwise the home is member/snap/db, even if that does not exist yet.
//
// The root may also be the folder `member` itself. If the embedding program supplies its own leveldb::Env,
// nothing is converted, so the root is the home unless member/snap/db is a directory.
//
// Two invariants hold. resolve() changes no file. And an identity below `member` wins over flat data: a
// conversion puts it there only after all other data, so the home is complete wherever a crash has
// interrupted that. Only the result of rule 1 is final, and not under k0s. In the other cases a start may
// still move the home, so callers must not keep the result.
//
// For example, a conversion has linked the database into member/snap/db, but not the identity, when the power
// fails. By rule 2, the directory is still flat. One step later, rule 1 applies, although the flat files are
// still there.
#include "libkv/directory/layout.h"

#include <leveldb/env.h>

#include <algorithm>
#include <array>
#include <cstdlib>

#include "libkv/directory/survey.h"
#include "libkv/directory/unfinished_restore.h"
#include "libraft/directory/machine_files.h"
#include "libraft/membership/identity.h"

namespace kv::layout {
namespace {

namespace fs = std::filesystem;

/// Without an identity file, one of these shows that a directory is flat.
constexpr std::array kSignsOfFlatLayout{
    "snap", "wal/CURRENT", raft::kFirstStartFile, raft::kSetAsideFile, kFormerPeersFile, kMoveOrderFile};

bool has_flat_data(const raft::FileSystem& files, const std::string& root) {
  if (files.env().FileExists(identity_in(root))) return !is_guard(files, identity_in(root));
  return std::ranges::any_of(kSignsOfFlatLayout,
                             [&](const char* name) { return files.env().FileExists(root + "/" + name); });
}

bool runs_under_k0s() {
  return std::getenv("_K0S_MANAGED") != nullptr;
}

bool is_named_like_backup(const fs::path& path) {
  return path.filename() == "db" || path.extension() == ".db" || path.extension() == ".snap";
}

}  // namespace

/// `root` may be the folder `member` itself, which is recognised by a home with an identity in its `snap`.
std::string member_folder(const raft::FileSystem& files, const std::string& root) {
  const auto has_home = [&](const char* home) { return files.env().FileExists(identity_in(root + home)); };
  const bool is_folder =
      files.env().FileExists(root + "/snap") && (has_home(kDatabase) || has_home(kSecondHome));
  return is_folder ? root : root + "/member";
}

DirectoryLayout resolve(const raft::FileSystem& files, const std::string& root) {
  const auto sees = [&](const std::string& path) { return files.env().FileExists(path); };
  const std::string member = member_folder(files, root);
  const std::string first = member + kDatabase;
  const std::string second = member + kSecondHome;
  const auto flat = [&] { return DirectoryLayout{.member = member, .home = root, .is_flat = true}; };
  // A path that ends with "/" or "/." exists only if it is a directory.
  const bool is_on_own_env = !files.has_links();
  if (is_on_own_env) {
    if (!sees(first + "/.")) return flat();
  } else {
    if (sees(identity_in(first))) return {.member = member, .home = first, .is_final = !runs_under_k0s()};
    if (has_flat_data(files, root) && !sees(identity_in(second))) return flat();
  }
  const auto is_first_taken = [&] { return sees(first) && !has_fixed_text(files, first, kPlaceholder); };
  const bool is_second = !sees(first + "/") && (sees(second) || is_first_taken());
  return {.member = member, .home = is_second ? second : first};
}

raft::Result<void> survey_misplaced_files(const DataDirectory& directory, Survey& survey) {
  using enum DataDirectory::State;
  const raft::FileSystem& files = directory.files();
  const bool is_flat = directory.is_flat();
  const bool has_identity = survey.parts.identity.content != raft::Content::kMissing;
  const DataDirectory::State state = has_identity && survey.parts.has_state ? kInUse : directory.state();
  survey.is_of_etcd = state == kOfEtcd;
  survey.has_etcd_database = directory.has_etcd_database();
  survey.is_mixed =
      files.has_file(directory.last_start_file()) && files.exists(survey.home + "/" + kRestoredFile);
  ASSIGN_OR_RETURN(const raft::Paths in_home, is_flat ? raft::Paths() : files.list_if_exists(survey.home));
  for (const auto& path : in_home) {
    if (is_named_like_backup(path)) survey.copied_backup = path;
  }
  if (has_identity) return {};
  survey.was_emptied = state == kEmpty && is_guard(files, identity_in(survey.root));
  survey.unfinished_restore = find_unfinished_restore(files, survey.root);
  survey.has_only_placeholders = directory.has_only_placeholders(survey.member);
  survey.has_ignored_identity = files.exists(ignored_identity_in(survey.root));
  survey.is_too_deep = !is_flat && files.exists(survey.member + "/member" + kDatabase);
  if (!survey.has_separate_log || state != kEmpty) return {};
  const DataDirectory::State of_log = DataDirectory(survey.log, "", directory.disk()).state();
  survey.is_swapped = of_log == kInUse;
  // A replaced member still has its folder `member`, and may start again beside its former etcd log.
  if (is_flat || survey.parts.has_log || files.exists(survey.member)) return {};
  ASSIGN_OR_RETURN(const raft::Paths of_etcd, etcd_log_files(files, survey.log));
  survey.has_only_log_of_etcd = of_log == kOfEtcd || !of_etcd.empty();
  return {};
}

raft::Result<bool> accepts_log_anywhere(const DataDirectory& directory, const Survey& survey) {
  if (!directory.is_flat() || survey.last_separate_log) return false;
  ASSIGN_OR_RETURN(const auto owner, directory.files().read(survey.usual_log + "/" + raft::kOwnerFile));
  return !owner || !raft::decode_identity(raft::kOwnerFile, *owner);
}

/// A later start empties the file `last-recovery`, so the former cluster cannot be compared.
bool has_older_recovery(const DataDirectory& directory) {
  return directory.is_flat() && directory.files().exists(directory.last_recovery_file());
}

bool is_leftover(const fs::path& path) {
  const std::string name = path.filename();
  const auto files = raft::make_machine_files();
  return name == raft::kIdentityFile ? is_guard(*files, path)
                                     : name.starts_with("member.of-etcd-") || is_migration_link(*files, path);
}

bool has_fixed_text(const raft::FileSystem& files, const std::string& path, std::string_view fixed) {
  if (files.size(path) != fixed.size()) return false;
  const auto text = files.read(path);
  return !text || *text == fixed || *text == raft::kUnreadableContent;
}

bool is_guard(const raft::FileSystem& files, const std::string& path) {
  return has_fixed_text(files, path, kGuard);
}

bool is_migration_link(const raft::FileSystem& files, const std::string& path) {
  return files.link_target(path).starts_with("member/");
}

raft::Result<raft::Paths> etcd_log_files(const raft::FileSystem& files, const std::string& directory) {
  ASSIGN_OR_RETURN(raft::Paths paths, files.list_if_exists(directory));
  std::erase_if(paths, [&files](const fs::path& path) {
    if (path.extension() == ".wal") return files.size(path) == kPlaceholder.size();
    return path.extension() != ".broken" && path.filename() != "0.tmp" && path.filename() != "1.tmp";
  });
  return paths;
}

raft::Result<std::string> occupy_database(const DataDirectory& directory) {
  const std::string database = directory.member() + kDatabase;
  const std::string second = directory.member() + kSecondHome;
  raft::FileSystem& files = directory.files();
  RETURN_IF_ERROR(create_private(files, directory.member()));
  if (files.size(database) == kPlaceholder.size()) RETURN_IF_ERROR(files.remove_all(database));
  // k0s joins the cluster again unless it finds something other than a directory. A socket cannot be opened.
  const bool has_socket =
      files.kind(database).value_or(raft::FileSystem::Kind::kOther) == raft::FileSystem::Kind::kSocket;
  const bool needs_socket = has_socket || runs_under_k0s();
  const std::string& home = needs_socket ? second : database;
  const std::string& other = needs_socket ? database : second;
  if (!files.exists(home) &&
      files.kind(other).value_or(raft::FileSystem::Kind::kOther) == raft::FileSystem::Kind::kDirectory)
    RETURN_IF_ERROR(files.rename(other, home));
  RETURN_IF_ERROR(create_private(files, home));
  if (needs_socket && !has_socket) {
    RETURN_IF_ERROR(files.create_socket(database));
    RETURN_IF_ERROR(files.sync(directory.member() + "/snap"));
  }
  return home;
}

raft::Result<void> create_private(raft::FileSystem& files, const std::string& path, raft::Owner owner) {
  if (files.exists(path)) return {};
  if (!files.link_target(path).empty()) {
    return raft::fail(raft::ErrorCode::kIo, path,
                      "is a link to a directory that does not exist; check that its disk is mounted");
  }
  if (const auto created = files.create_directory(path, owner); !created)
    return raft::fail(created.error().code, path, "cannot be created: " + created.error().what,
                      created.error().cause);
  files.make_private(path);
  return {};
}

}  // namespace kv::layout

#include "libkv/member/last_start.h"

#include <algorithm>
#include <utility>

#include "libkv/member/cluster_config.h"
#include "libraft/base/format.h"
#include "libraft/base/text_record.h"
#include "libraft/base/units.h"
#include "libraft/base/url_spelling.h"
#include "libraft/directory/file_system.h"
#include "libraft/lifecycle/bootstrap_file.h"

namespace kv::member {
namespace {

using raft::ErrorCode;
using raft::fail;

/// Maximum number of replaced lists of URLs. There is one for each change that has not been announced to the
/// cluster yet.
constexpr std::size_t kReplacedMax = 8;

using Urls = std::vector<std::string>;

/// Replaces control characters. A name may contain any characters, but must fit on one line of the file.
std::string one_line(std::string text) {
  std::ranges::replace_if(text, [](unsigned char c) { return c < 0x20; }, '?');
  return text;
}

std::string encode_last_start(const LastStart& start) {
  std::string text = raft::formatted("kvd last start, format 1\nname {}\npeer-urls {}\n", start.name,
                                     raft::comma_list(start.peer_urls.urls));
  for (const Urls& urls : start.peer_urls.replaces)
    text += raft::formatted("replaces {}\n", raft::comma_list(urls));
  return raft::with_checksum_line(text);
}

/// A program that names no URLs to advertise moves with those that it listens on, unless the cluster has
/// reached it at others, as through a proxy.
bool follows_listen_urls(const Config& config, const LastStart& last, const Urls& known) {
  const auto is_wildcard = [](const Url& url) { return url.host == "0.0.0.0" || url.host == "::"; };
  return !config.uses_etcd_defaults && config.initial_advertise_peer_urls == config.listen_peer_urls &&
         std::ranges::none_of(config.listen_peer_urls, is_wildcard, raft::canonical_url) &&
         (raft::same_urls(known, last.peer_urls.urls) || !last.peer_urls.replaces.empty());
}

}  // namespace

raft::Result<std::optional<LastStart>> read_last_start(const DataDirectory& directory) {
  const std::string path = directory.last_start_file();
  ASSIGN_OR_RETURN(const auto text, directory.files().read(path));
  if (!text) return std::optional<LastStart>();
  const raft::TextRecord record(*text);
  LastStart start{.name = std::string(record.first("name").rest(1)),
                  .peer_urls = {.urls = record.first("peer-urls").list(1)}};
  for (const raft::RecordLine& line : record.all("replaces"))
    start.peer_urls.replaces.push_back(line.list(1));
  const auto checked = record.check(encode_last_start(start), path);
  if (checked) return std::optional(std::move(start));
  // Without the file, the table of members tells whose the directory is. The start then writes it again.
  if (checked.error().code == ErrorCode::kCorruption) return std::optional<LastStart>();
  return fail(ErrorCode::kMismatch, path,
              "was written by a newer version; if this is the only member, or kvctl member "
              "list shows its current peer URLs, remove the file and start kvd again");
}

raft::Result<void> write_last_start(const DataDirectory& directory, const LastStart& start) {
  return directory.write(directory.last_start_file(), encode_last_start(start));
}

LastStart make_last_start(const std::optional<LastStart>& last, const Config& config, const Urls& known) {
  LastStart start{.name = one_line(config.name), .peer_urls = {}};
  const Urls configured = raft::sorted(
      texts(config.peer_urls_as_set.empty() ? config.initial_advertise_peer_urls : config.peer_urls_as_set));
  if (!last) {
    start.peer_urls.urls = configured;
    return start;
  }
  start.peer_urls = last->peer_urls;
  // Without the option, the URLs are not announced. The option is only needed for the first start, and may
  // have been removed since.
  const bool announces = config.sets_peer_urls || follows_listen_urls(config, *last, known);
  if (!announces || raft::same_urls(configured, last->peer_urls.urls)) return start;
  auto& replaces = start.peer_urls.replaces;
  for (const Urls& urls : {raft::sorted(known), last->peer_urls.urls}) {
    if (std::ranges::find(replaces, urls) == replaces.end()) replaces.push_back(urls);
  }
  std::erase(replaces, configured);
  // The oldest go first, except for those that the cluster still has.
  while (replaces.size() > kReplacedMax)
    replaces.erase(replaces.begin() + (replaces.front() == raft::sorted(known) ? 1 : 0));
  start.peer_urls.urls = configured;
  return start;
}

raft::Result<void> check_owner(const std::string& name, const Urls& peer_urls, const Config& config) {
  const Urls configured = raft::sorted(texts(config.initial_advertise_peer_urls));
  if (name.empty() || one_line(name) == one_line(config.name) || raft::same_urls(peer_urls, configured))
    return {};
  return fail(
      ErrorCode::kMismatch, config.data_dir,
      "belongs to member '" + name + "' with the peer URLs " + raft::comma_list(peer_urls) +
          ", but the options are those of '" + config.name + "' with " + raft::comma_list(configured) +
          "; use another --data-dir; to change both the name and the peer URLs of this member, restart it "
          "after each change; to make it a cluster of its own, add --force-new-cluster");
}

bool are_default_urls(const Urls& peer_urls) {
  return peer_urls == Urls{"http://localhost:2380"};
}

raft::Result<void> check_join_token(const Config& config, const Identity& identity) {
  const auto& token = config.join_token;
  if (!token) return {};
  const DataDirectory directory = config.directory();
  ASSIGN_OR_RETURN(const auto file, read_bootstrap_file(MemberFiles(directory)));
  const bool replaces = file && file->state.self.member.value() == token->member;
  // A recovery changes the ID of the cluster, and keeps that of the member.
  const bool cluster_fits =
      token->cluster == identity.cluster || directory.files().has_file(directory.last_recovery_file());
  if (cluster_fits && (token->member == identity.member || replaces)) return {};
  return fail(ErrorCode::kMismatch, config.data_dir,
              "belongs to member " + raft::format_hex(identity.member) + " of cluster " +
                  raft::format_hex(identity.cluster) + ", but --token is for member " +
                  raft::format_hex(token->member) + " of cluster " + raft::format_hex(token->cluster) +
                  "; use another --data-dir; if you have restored this one, replace --token and --peer by "
                  "the name and the URLs of this member");
}

}  // namespace kv::member

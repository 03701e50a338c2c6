#include "libkv/member/bootstrap.h"

#include <variant>
#include <vector>

#include "libkv/directory/member_files.h"
#include "libraft/base/escape.h"
#include "libraft/base/url_spelling.h"
#include "libraft/lifecycle/bootstrap.h"

namespace kv::member {
namespace {

/// No other machine reaches a member that announces the wildcard address.
bool may_have_had_peers(std::vector<Url> urls) {
  std::erase_if(
      urls, [](const Url& url) { return url.host == "0.0.0.0" || raft::canonical_url(url).host == "::"; });
  return !raft::are_on_loopback(urls);
}

}  // namespace

std::optional<BootstrapObjection> judge_bootstrap(const Config& config) {
  const MemberFiles files(config.directory());
  if (config.joins || files.has(raft::kIdentityFile) || files.has(kFormerPeersFile)) return std::nullopt;
  // A start reports the other verdicts itself, and they are more exact.
  const auto survey = files.survey();
  if (!survey || !std::holds_alternative<MayStart>(judge(*survey))) return std::nullopt;
  const bool is_alone = config.initial_cluster.size() == 1;
  // Scripts for etcd reset a member by removing the folder, which a mount point survives.
  const bool is_reset = config.follows_etcd && !files.files().exists(survey->member, true);
  if (survey->was_emptied && !is_reset) {
    return BootstrapObjection{
        .text = "a member has run here, but its data in " + survey->member +
                " is gone; check that its disk is mounted; to get the data from other members, " +
                (is_alone ? "list them in --initial-cluster" : "start them") +
                "; to begin with an empty store, remove this file, and start kvd again:" +
                (is_alone ? "\n  rm " : " ") + raft::shell_word(survey->root + "/" + raft::kIdentityFile),
        .is_refusal = is_alone};
  }
  if (!is_alone || config.creates_cluster || config.follows_etcd ||
      !may_have_had_peers(config.initial_advertise_peer_urls))
    return std::nullopt;
  return BootstrapObjection{
      .text =
          "the data directory is empty, and --initial-cluster lists only this member, which may have lost "
          "the "
          "data of a cluster; to join that again, list all members; to create a new cluster, start kvd once "
          "with --initial-cluster-state=new"};
}

raft::Result<void> check_bootstrap(const Config& config) {
  const auto objection = judge_bootstrap(config);
  if (!objection || !objection->is_refusal) return {};
  return raft::fail(raft::ErrorCode::kMismatch, config.data_dir, objection->text);
}

}  // namespace kv::member

#include "tools/backups/current_member.h"

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <fstream>
#include <mutex>
#include <stop_token>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "libkv/client/dialer.h"
#include "libkv/rpc/http/http_get.h"
#include "libkv/snapshot/format.h"
#include "libraft/base/checksum.h"
#include "libraft/base/units.h"
#include "tools/common/cluster/connection.h"

namespace tools {
namespace {

/// The time for a linearizable read. It allows an election, and does not grow with --timeout.
constexpr std::chrono::seconds kProofTimeMax{5};
constexpr std::chrono::seconds kRevisionTimeMax{1};
/// The next endpoint is asked when one has not answered for so long.
constexpr std::chrono::milliseconds kProofHeadStart{250};

struct MemberState {
  bool is_confirmed = false;
  std::int64_t revision = -1;  // -1: unknown
  std::string failure;         // of the linearizable read

  auto operator<=>(const MemberState&) const = default;
};

MemberState ask_member(const kv::client::Client& cluster, const kv::client::Endpoint& endpoint,
                       const std::stop_token& stop) {
  kv::client::Client member = cluster.at(endpoint);
  etcdserverpb::RangeRequest read;
  read.set_key(std::string(1, '\0'));
  read.set_count_only(true);
  const auto proof = member.call(read, {std::chrono::steady_clock::now() + kProofTimeMax, stop});
  if (stop.stop_requested()) return {};
  const auto ask_status = [&] {
    return member.call(etcdserverpb::StatusRequest(),
                       {std::chrono::steady_clock::now() + kRevisionTimeMax, stop});
  };
  const auto status = ask_status();
  // Such a member can be current in memory, but a snapshot is made from its files.
  if (status && std::ranges::count(status->errors(), "kvd: the disk hangs") > 0) return {.revision = 0};
  if (proof) return {.is_confirmed = true, .revision = proof->header().revision()};
  if (!status) return {.failure = proof.error().text};
  if (!status->islearner()) return {.revision = status->header().revision(), .failure = proof.error().text};
  // A learner refuses the linearizable reads of clients, but makes one for this health check.
  const auto page = kv::rpc::http_get(channel_options(cluster.settings(), endpoint, kProofTimeMax),
                                      "/readyz/linearizable_read");
  return {.is_confirmed = page && page->status == 200,
          .revision = ask_status().value_or(*status).header().revision()};
}

/// Returns the state at each endpoint. Those after the first confirmation stay unknown.
std::vector<MemberState> ask_members(kv::client::Client& cluster) {
  const auto& endpoints = cluster.settings().endpoints;
  std::mutex mutex;  // guards the next two
  std::vector<MemberState> states(endpoints.size());
  std::size_t answers = 0;
  std::condition_variable answered;
  std::vector<std::jthread> threads;
  std::unique_lock lock(mutex);  // released before the threads are stopped and joined
  const auto has_proof = [&] { return std::ranges::any_of(states, &MemberState::is_confirmed); };
  const auto is_decided = [&] { return has_proof() || answers == threads.size(); };
  const std::size_t first = kv::client::PreferredEndpoint::of(cluster);
  for (std::size_t turn = 0; turn < endpoints.size() && !has_proof(); ++turn) {
    const std::size_t i = (first + turn) % endpoints.size();
    threads.emplace_back([&, i](const std::stop_token& stop) {
      const MemberState state = ask_member(cluster, endpoints[i], stop);
      const std::lock_guard guard(mutex);
      states[i] = state;
      ++answers;
      answered.notify_one();
    });
    answered.wait_for(lock, kProofHeadStart, is_decided);
  }
  answered.wait(lock, is_decided);
  return {states.begin(), states.end()};
}

std::string mark_path(const std::string& path) {
  std::error_code error;
  std::filesystem::path target = std::filesystem::canonical(path, error);
  if (error) target = path;
  return target.replace_filename("." + target.filename().string() + ".unconfirmed").string();
}

/// A snapshot ends with its digest, so a mark does not count for another file that takes its name.
std::string mark_line(const std::string& path) {
  std::string digest(kv::kDigestBytes, '\0');
  std::ifstream(path, std::ios::binary)
      .seekg(-std::ssize(digest), std::ios::end)
      .read(digest.data(), std::ssize(digest));
  return "kvd snapshot, not confirmed by a majority: " + raft::format_hex(raft::checksum(digest));
}

}  // namespace

Outcome<SnapshotSourceChoice> choose_snapshot_source(kv::client::Client& client) {
  TRY(client.token());
  // This waits for a server for as long as the settings say.
  const auto reached = client.call(etcdserverpb::StatusRequest());
  if (!reached && reached.error().code == kv::client::ErrorCode::kUnreachable) return refuse(reached.error());
  const std::vector<MemberState> states = ask_members(client);
  SnapshotSourceChoice choice{.settings = client.settings()};
  const auto best = std::ranges::max_element(states);
  if (best != states.end()) choice.failure = best->failure;
  if (best == states.end() || best->revision < 0) return choice;
  choice.settings.endpoints = {client.settings().endpoints[static_cast<std::size_t>(best - states.begin())]};
  if (best->is_confirmed) choice.confirmed = best->revision;
  return choice;
}

std::unexpected<Failure> refuse_unconfirmed(const std::string& subject, const std::string& failure) {
  return refuse(kExitUnavailable, subject + kUnconfirmedText + (failure.empty() ? "" : ": ") + failure +
                                      "; nothing was saved; to save what a member has all the same, run on "
                                      "its machine: kvsnap convert DATA_DIR NEW-FILE");
}

bool has_unconfirmed_mark(const std::string& path) {
  std::ifstream mark(mark_path(path));
  std::string line;
  return std::getline(mark, line) && line == mark_line(path);
}

}  // namespace tools

#include "tools/kvctl/transfer/import_leases.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "tools/common/cluster/connection.h"
#include "tools/common/output/text.h"

namespace tools::kvctl {
namespace {

constexpr std::size_t kRememberedLeasesMax = 100'000;
/// After so many, one list of all leases saves the round trips for those that do not exist.
constexpr std::uint64_t kLookupsBeforeList = 20;
/// Nobody renews a lease that has ended, so its locks and registrations must not stay.
constexpr std::int64_t kEndedLeaseSeconds = 60;

}  // namespace

Outcome<void> ImportLeases::settle(ImportLine& line) {
  if (!line.had_lease) return {};
  const auto [known, is_new] = choices_.try_emplace({line.lease, line.ttl, line.lease_ended});
  Choice& choice = known->second;
  if (is_new || line.lease == 0) {
    TRY_ASSIGN(choice, choose(line));
  }
  line.lease = choice.lease;
  line.ttl = choice.ttl;
  if (Keys& keys = keys_[choice.fate]; keys.count++ == 0) keys.first = line.key;
  return {};
}

bool ImportLeases::needs_cluster(const ImportLine& line) const {
  return line.had_lease && !options_.permanent &&
         (!options_.is_dry_run || (line.ttl == 0 && !options_.ttl && !line.lease_ended));
}

Outcome<void> ImportLeases::look_up(std::span<const ImportLine> lines) {
  if (choices_.size() >= kRememberedLeasesMax) choices_.clear();
  std::set<std::int64_t> leases;
  for (const ImportLine& line : lines) {
    const bool is_chosen = line.lease != 0 && choices_.contains({line.lease, line.ttl, line.lease_ended});
    if (needs_cluster(line) && !is_chosen) leases.insert({line.lease, line.other_lease});
  }
  leases.erase(0);
  const std::uint64_t earlier = std::exchange(lookups_, lookups_ + leases.size());
  if (earlier <= kLookupsBeforeList && lookups_ > kLookupsBeforeList) {
    // Not every user may list them.
    if (const auto list = client_.call(etcdserverpb::LeaseLeasesRequest())) {
      listed_.emplace();
      for (const auto& one : list->leases()) listed_->insert(one.id());
    }
  }
  if (listed_) std::erase_if(leases, [this](std::int64_t lease) { return !listed_->contains(lease); });
  TRY_ASSIGN(existing_, calls_.look_up(leases));
  return {};
}

Outcome<ImportLeases::Choice> ImportLeases::choose(const ImportLine& line) {
  if (options_.permanent) return Choice{.fate = Fate::kPermanent};
  std::int64_t id = line.lease;
  for (const std::int64_t candidate : {line.lease, line.other_lease}) {
    const auto found = existing_.find(candidate);
    if (found == existing_.end() || !needs_cluster(line)) continue;
    const LeaseTime& time = found->second;
    if (line.ttl == 0 || line.ttl == time.granted) {
      remaining_min_ = std::min(remaining_min_.value_or(time.remaining), time.remaining);
      return Choice{Fate::kExisting, candidate, time.granted};
    }
    if (candidate == id) id = 0;  // another lease has this ID here
  }
  if (id == 0) id = static_cast<std::int64_t>(random_() >> 1U);
  if (line.ttl != 0) return Choice{Fate::kRecreated, id, line.ttl};
  if (options_.ttl) return Choice{Fate::kGivenTtl, id, *options_.ttl};
  if (line.lease_ended) return Choice{Fate::kEnded, id, kEndedLeaseSeconds};
  return refuse(kExitData,
                "the key " + quote(line.key) +
                    " had a lease whose TTL is neither in the input nor in the cluster; add --ttl TIME, "
                    "or --permanent if such keys should never expire");
}

std::string ImportLeases::describe(Fate fate) const {
  const auto seconds = [](std::int64_t count) { return std::to_string(count) + "s"; };
  switch (fate) {
    case Fate::kRecreated:
      return "keys whose lease starts again with its full TTL";
    case Fate::kExisting:
      return "keys that expire with a lease that exists already, in " + seconds(*remaining_min_) +
             " at the earliest";
    case Fate::kGivenTtl:
      return "keys whose lease gets the " + seconds(*options_.ttl) + " of --ttl";
    case Fate::kEnded:
      return "keys whose lease had ended, and that expire in " + seconds(kEndedLeaseSeconds) +
             " without --ttl or --permanent";
    case Fate::kPermanent:
      break;
  }
  return "keys that lose their lease because of --permanent";
}

void ImportLeases::report(std::ostream& out, bool quiet) const {
  if (options_.ttl && !keys_.contains(Fate::kGivenTtl) && !quiet)
    out << "note: --ttl was not used: it is only for keys that had a lease whose TTL is not known\n";
  for (const auto& [fate, keys] : keys_) {
    const bool is_warning = fate == Fate::kEnded;
    if (quiet && !is_warning) continue;
    out << (is_warning ? "warning: " : "note: ") << describe(fate) << ": " << keys.count
        << " (the first: " << quote(keys.first) << ")\n";
  }
}

}  // namespace tools::kvctl

#include "libkv/lease/lease_table.h"

namespace kv {

std::optional<LeaseInfo> LeaseTable::find(std::int64_t id) const {
  const auto found = leases_.find(id);
  if (found == leases_.end()) return std::nullopt;
  return LeaseInfo{.id = id, .ttl = found->second.ttl, .remaining = found->second.remaining};
}

std::vector<LeaseInfo> LeaseTable::list() const {
  std::vector<LeaseInfo> all;
  all.reserve(leases_.size());
  for (const auto& [id, lease] : leases_) {
    all.push_back({.id = id, .ttl = lease.ttl, .remaining = lease.remaining});
  }
  return all;
}

std::vector<std::string> LeaseTable::keys_of(std::int64_t id) const {
  const auto found = leases_.find(id);
  if (found == leases_.end()) return {};
  return {found->second.keys.begin(), found->second.keys.end()};
}

const std::string* LeaseTable::first_key_from(std::int64_t id, std::string_view from) const {
  const auto lease = leases_.find(id);
  if (lease == leases_.end()) return nullptr;
  const auto found = lease->second.keys.lower_bound(from);
  return found == lease->second.keys.end() ? nullptr : &*found;
}

bool LeaseTable::add(const LeaseInfo& lease) {
  return leases_.try_emplace(lease.id, Lease{.ttl = lease.ttl, .remaining = lease.remaining, .keys = {}})
      .second;
}

bool LeaseTable::remove(std::int64_t id) {
  const auto removed = leases_.extract(id);
  if (removed.empty()) return false;
  key_count_ -= removed.mapped().keys.size();
  for (const std::string& key : removed.mapped().keys) key_bytes_ -= key.size();
  return true;
}

bool LeaseTable::set_remaining(std::int64_t id, std::int64_t seconds) {
  const auto found = leases_.find(id);
  if (found == leases_.end()) return false;
  found->second.remaining = seconds;
  return true;
}

void LeaseTable::attach(std::int64_t id, std::string_view key) {
  const auto found = leases_.find(id);
  if (found == leases_.end() || !found->second.keys.emplace(key).second) return;
  ++key_count_;
  key_bytes_ += key.size();
}

void LeaseTable::detach(std::int64_t id, std::string_view key) {
  const auto lease = leases_.find(id);
  if (lease == leases_.end()) return;
  if (const auto found = lease->second.keys.find(key); found != lease->second.keys.end()) {
    --key_count_;
    key_bytes_ -= key.size();
    lease->second.keys.erase(found);
  }
}

}  // namespace kv

#include "tests/crash/state_script.h"

#include <memory>
#include <utility>

#include "libraft/base/random.h"

namespace crash {
namespace {

constexpr raft::NodeId kProposer{1};
constexpr std::uint64_t kKeys = 24;
constexpr int kEntriesOfInstall = 6;

std::string key_name(std::uint64_t number) {
  return "key/" + std::to_string(10 + number);
}

class StateScriptWriter {
 public:
  StateScriptWriter(std::uint64_t seed, std::size_t value_bytes_max)
      : random_(seed), value_bytes_max_(value_bytes_max) {
    script_.keys[last_] = {};
  }

  StateScript write(int steps, StateLayout layout) {
    for (int i = 0; i < steps; ++i) {
      script_.steps.push_back(i == steps / 3 || i == 2 * steps / 3 ? install() : next());
      if (layout == StateLayout::kOneDatabase || i < steps / 6) continue;
      if (i == steps / 6) {
        version_ = kv::kSupportedVersion;
        script_.steps.emplace_back(
            Apply{entry(kv::RaiseVersionOp{.version = version_, .members = {kProposer}})});
      }
      if (i % 5 == 0) script_.steps.insert(script_.steps.end(), {CompactSome{}, CollectGarbage{}});
      if (i == steps * 5 / 6) script_.steps.emplace_back(Defragment{});
    }
    return std::move(script_);
  }

 private:
  StateStep next() {
    switch (random_.below(8)) {
      case 0:
        return Sync{};
      case 1:
        return CompactSome{};
      default:
        return entries(1 + random_.below(3));
    }
  }

  StateStep install() {
    entries(kEntriesOfInstall);
    return Install{last_};
  }

  Apply entries(std::uint64_t count) {
    Apply batch;
    for (std::uint64_t i = 0; i < count; ++i) batch.push_back(entry(operation()));
    return batch;
  }

  raft::Entry entry(kv::Operation operation) {
    if (last_.value() % 2 == 0) kv::compress_values(operation, version_);
    last_ = last_.next();
    script_.keys[last_] = keys_;
    script_.entries.push_back({.index = last_,
                               .term = raft::Term(3),
                               .type = raft::EntryType::kCommand,
                               .payload = std::make_shared<const std::string>(
                                   kv::encode_command(kProposer, last_.value(), operation))});
    return script_.entries.back();
  }

  kv::Operation operation() {
    switch (random_.below(14)) {
      case 0:
        return deletion();
      case 1:
      case 2:
        return transaction();
      case 3:
        return kv::CompactOp{.revision = revision_ - 3};
      case 4:
        return kv::LeaseGrantOp{.lease = ++leases_, .ttl = 60};
      case 5:
        return kv::PublishMemberOp{
            .member = kProposer, .name = "one", .client_urls = {"http://c:" + std::to_string(last_.value())}};
      case 6:
      case 7:
        return change_of_users();
      default:
        return put();
    }
  }

  /// In turn: adds a user, adds the role, changes the role's permissions, and grants the role to the user.
  kv::Operation change_of_users() {
    switch (users_++ % 4) {
      case 0:
        return kv::UserAddOp{.name = "user/" + std::to_string(users_), .password_hash = value()};
      case 1:
        return kv::RoleAddOp{"role"};
      case 2:
        return kv::RoleGrantPermissionOp{
            .role = "role",
            .permission = {.type = kv::PermissionType::kRead, .key = value(), .range_end = ""}};
      default:
        return kv::UserGrantRoleOp{.user = "user/" + std::to_string(users_ - 3), .role = "role"};
    }
  }

  kv::PutOp put() {
    kv::PutOp op{.key = key_name(random_.below(kKeys)), .value = value()};
    if (leases_ > 0 && random_.below(4) == 0) op.lease = leases_;
    keys_[op.key] = op.value;
    ++revision_;
    return op;
  }

  kv::DeleteRangeOp deletion() {
    const std::uint64_t first = random_.below(kKeys);
    kv::DeleteRangeOp op{.key = key_name(first), .range_end = key_name(first + 2)};
    const auto from = keys_.lower_bound(op.key);
    const auto to = keys_.lower_bound(op.range_end);
    if (from != to) ++revision_;
    keys_.erase(from, to);
    return op;
  }

  /// Renames a key if it exists, and creates it otherwise.
  kv::TxnOp transaction() {
    const std::string key = key_name(random_.below(kKeys));
    const std::string other = key + "/moved";
    const kv::Op made{kv::PutOp{.key = key, .value = value()}};
    kv::TxnOp op{
        .compares = {{.result = kv::Compare::Result::kGreater, .key = key, .range_end = "", .value = ""}},
        .success = {{kv::DeleteRangeOp{.key = key, .range_end = ""}},
                    {kv::PutOp{.key = other, .value = key}}},
        .failure = {made}};
    ++revision_;
    if (keys_.erase(key) > 0) {
      keys_[other] = key;
    } else {
      keys_[key] = std::get<kv::PutOp>(made.value).value;
    }
    return op;
  }

  std::string value() {
    std::string bytes(random_.below(value_bytes_max_), '\0');
    for (std::size_t at = 0; at < bytes.size(); at += 1 + random_.below(700)) bytes[at] = 'x';
    // Such a value is compressed with the dictionary.
    if (bytes.size() > 4 && bytes.size() % 2 == 0) std::string_view("k8s\0", 4).copy(bytes.data(), 4);
    return bytes;
  }

  raft::Random random_;
  const std::size_t value_bytes_max_;
  StateScript script_;
  Keys keys_;
  raft::Index last_{1};
  std::int64_t revision_ = 1;
  std::int64_t leases_ = 0;
  std::uint64_t users_ = 0;
  std::uint32_t version_ = kv::kBaseVersion;
};

}  // namespace

StateScript make_state_script(std::uint64_t seed, int steps, std::size_t value_bytes_max,
                              StateLayout layout) {
  return StateScriptWriter(seed, value_bytes_max).write(steps, layout);
}

}  // namespace crash

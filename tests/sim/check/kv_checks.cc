#include "tests/sim/check/kv_checks.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "libraft/core/describe.h"
#include "tests/sim/check/outcome_text.h"

namespace sim {
namespace {

std::uint64_t mix(std::uint64_t hash, std::uint64_t value) {
  return (hash ^ value) * 0x100000001b3ULL ^ (hash >> 31);
}

std::uint64_t mix(std::uint64_t hash, std::string_view bytes) {
  return mix(hash, std::hash<std::string_view>{}(bytes));
}

}  // namespace

KvChecks::KvChecks(Verdict& verdict, const EventQueue& queue, const kv::SessionLimits& sessions)
    : verdict_(verdict), queue_(queue), sessions_(sessions), leases_(verdict), entries_(2) {}

void KvChecks::fail(raft::NodeId node, const std::string& what) {
  verdict_.fail("member " + raft::describe(node) + ": " + what);
}

void KvChecks::check_state_hashes(raft::NodeId node, std::span<const kv::StateHash> points) {
  for (const kv::StateHash& point : points) {
    if (hashes_.try_emplace(point.index, point.hash).first->second == point.hash) continue;
    fail(node, "has a different state hash after entry " + std::to_string(point.index.value()) +
                   " than another member, although all its results are equal");
  }
}

void KvChecks::check_continuation(raft::NodeId node, raft::Term previous,
                                  std::span<const raft::Entry> entries) {
  for (const raft::Entry& entry : entries) {
    const auto known =
        previous_terms_.try_emplace(mix(fingerprint(entry), entry.index.value()), previous).first;
    if (known->second != std::exchange(previous, entry.term)) {
      verdict_.fail_in_any_case("member " + raft::describe(node) + ": applies entry " +
                                std::to_string(entry.index.value()) + " after those of another history");
    }
  }
}

void KvChecks::check_applied(raft::NodeId node, std::span<const raft::Entry> entries,
                             std::span<const kv::AppliedCommand> outcomes) {
  if (verdict_.is_forked()) return;
  for (const raft::Entry& entry : entries) {
    const std::size_t index = entry.index.value();
    const kv::AppliedCommand* outcome = nullptr;
    if (entry.type == raft::EntryType::kCommand) {
      if (outcomes.empty() || outcomes.front().index != entry.index) {
        fail(node, "applying entry " + std::to_string(index) + " gave no outcome");
        return;
      }
      outcome = &outcomes.front();
      outcomes = outcomes.subspan(1);
    }
    AppliedEntry record;
    record.entry = fingerprint(entry);
    record.fingerprint = outcome ? mix(record.entry, text(outcome->outcome)) : record.entry;
    if (index > entries_.size()) {
      fail(node, "applies entry " + std::to_string(index) + ", although earlier entries are missing");
    } else if (index == entries_.size()) {
      apply_to_models(node, entry, outcome ? &outcome->outcome : nullptr, queue_.now());
    } else if (record.entry != entries_[index].entry) {
      fail(node, "applies a different entry " + std::to_string(index) + " than another member");
    } else if (record.fingerprint != entries_[index].fingerprint) {
      fail(node, "applying entry " + std::to_string(index) + " gave " + text(outcome->outcome) +
                     ", but another result before");
    }
  }
}

/// The clients of sessions are all the same user, so the model does not have to know who made a write.
std::optional<kv::KvError> KvChecks::refusal_of_retry(const kv::Command& command) const {
  if (command_version_ < kv::kRetryPermissionsVersion) return std::nullopt;
  const auto refused = auth_.refusal(command);
  const bool must_log_in = refused == kv::KvError::kUserEmpty || refused == kv::KvError::kAuthOldRevision;
  return refused && !must_log_in ? std::optional(kv::KvError::kResultDiscarded) : refused;
}

std::optional<kv::Outcome> KvChecks::expected_outcome(const raft::Entry& entry) {
  const auto command = kv::decode_command(entry.bytes());
  if (!command) return std::nullopt;
  if (command->term && *command->term != entry.term) {
    return kv::Outcome{.revision = model_.revision(), .result = std::unexpected(kv::KvError::kOtherTerm)};
  }
  std::optional<kv::Outcome> outcome;
  if (command->session) {
    outcome = sessions_.find_result(*command->session, entry.index.value(), model_.revision());
    if (const auto refused = outcome ? refusal_of_retry(*command) : std::nullopt)
      return kv::Outcome{.revision = model_.revision(), .result = std::unexpected(*refused)};
    if (outcome) return outcome;
  }
  if (const auto refused = auth_.refusal(*command)) {
    return kv::Outcome{.revision = model_.revision(), .result = std::unexpected(*refused)};
  }
  if (auto changed = auth_.apply(command->operation)) {
    outcome = {.revision = model_.revision(), .result = std::move(*changed)};
  } else {
    const std::int64_t compacted = model_.compacted();
    outcome = model_.apply(command->operation, entry.term);
    if (model_.compacted() != compacted && command_version_ >= kv::kCompactedResultsVersion)
      sessions_.discard_compacted(model_);
  }
  if (command->session && outcome) sessions_.store_result(*command->session, entry.index.value(), *outcome);
  return outcome;
}

void KvChecks::apply_to_models(raft::NodeId node, const raft::Entry& entry, const kv::Outcome* outcome,
                               Micros now) {
  AppliedEntry record;
  record.fingerprint = record.entry = fingerprint(entry);
  if (entry.type == raft::EntryType::kCommand) {
    const auto expected = expected_outcome(entry);
    if (outcome != nullptr) {
      const std::string result = text(*outcome);
      record.fingerprint = mix(record.entry, result);
      if (expected && text(*expected) != result) {
        fail(node, "entry " + std::to_string(entry.index.value()) + " gave " + result +
                       ", but the model expects " + text(*expected));
      }
    }
    if (outcome != nullptr || expected)
      record_command(node, entry, outcome != nullptr ? *outcome : *expected, now);
  }
  record.revision = model_.revision();
  entries_.push_back(record);
}

void KvChecks::record_command(raft::NodeId node, const raft::Entry& entry, const kv::Outcome& outcome,
                              Micros now) {
  if (outcome.result) {
    const auto* raised = std::get_if<kv::RaiseVersionResult>(&*outcome.result);
    if (raised != nullptr && std::exchange(command_version_, raised->version) != raised->version &&
        command_version_ >= kv::kCompactedResultsVersion)
      sessions_.discard_compacted(model_);
    const auto* ended = std::get_if<kv::LeaseRevokeResult>(&*outcome.result);
    if (ended != nullptr) leases_.record_end(ended->lease, ended->expired, now);
  }
  const kv::Command command = *kv::decode_command(entry.bytes());
  const bool has_effect = outcome.result != std::unexpected(kv::KvError::kOtherTerm);
  if (has_effect) {
    const auto [first, is_new] =
        commands_.emplace(command.sequence, AppliedCommand{entry.index, now, outcome});
    if (!is_new && entry.index > forked_until_) {
      fail(node, "command " + std::to_string(command.sequence) + " is in the entries " +
                     std::to_string(first->second.index.value()) + " and " +
                     std::to_string(entry.index.value()));
    }
  }
  const auto abandoned = abandoned_.find(command.sequence);
  if (abandoned != abandoned_.end() && command.term > abandoned->second)
    fail(node,
         "command " + std::to_string(command.sequence) + " was proposed again after its client had gone");
}

raft::Index KvChecks::last_shared_with(const Branch& branch) const {
  raft::Index shared(1);
  for (const LoggedEntry* logged : branch) {
    if (shared == highest_applied() || fingerprint(logged->entry) != entries_[shared.next().value()].entry)
      break;
    shared = shared.next();
  }
  return shared;
}

void KvChecks::continue_from(const Branch& branch, bool was_forked) {
  if (was_forked && !branch.empty()) forked_until_ = branch.back()->entry.index;
  model_ = {};
  auth_ = empty_auth();
  sessions_.clear();
  leases_.clear();
  command_version_ = kv::kBaseVersion;
  entries_.resize(2);
  commands_.clear();
  hashes_.clear();
  for (const LoggedEntry* logged : branch)
    apply_to_models({}, logged->entry, logged->outcome ? &*logged->outcome : nullptr, logged->first_applied);
}

void KvChecks::record_recovery(std::int64_t revision) {
  model_.skip_to(revision);
  sessions_.clear();
  // The new cluster can use a term again that only lost members or a forgetful disk knew.
  previous_terms_.clear();
  entries_.push_back({.revision = revision});
}

void KvChecks::check_state(raft::NodeId node, raft::EntryId applied, const kv::ReadView& view) {
  if (verdict_.is_forked()) return;
  const std::size_t index = applied.index.value();
  if (index >= entries_.size()) {
    fail(node, "has applied entry " + std::to_string(index) + ", which no other member has applied");
    return;
  }
  if (index == 0) return;  // nothing was applied yet
  const std::int64_t revision = entries_[index].revision;
  if (view.revision() != revision) {
    fail(node, "is at revision " + std::to_string(view.revision()) + " with entry " + std::to_string(index) +
                   ", others were at " + std::to_string(revision));
    return;
  }
  const auto all = view.range({.key = std::string(1, '\0'), .range_end = std::string(1, '\0')});
  if (!all) {
    if (all.error().refused) fail(node, "cannot read its whole state");
    return;  // The disk cannot be read. The member reports that itself.
  }
  check_read(node, std::string(1, '\0'), std::string(1, '\0'), revision, *all);
}

void KvChecks::check_read(raft::NodeId node, const std::string& key, const std::string& range_end,
                          std::int64_t revision, const kv::RangeResult& result) {
  if (verdict_.is_forked()) return;
  const kv::RangeResult expected = model_.range(key, range_end, revision);
  if (expected == result) return;
  fail(node, "a read at revision " + std::to_string(revision) + " gave " + text(result) +
                 ", but the model has " + text(expected));
}

void KvChecks::record_abandonment(std::uint64_t operation, raft::Term term) {
  if (const auto sequence = sequences_.find(operation); sequence != sequences_.end())
    abandoned_[sequence->second] = term;
}

const AppliedCommand* KvChecks::find_command(std::uint64_t operation) const {
  const auto sequence = sequences_.find(operation);
  if (sequence == sequences_.end()) return nullptr;
  const auto command = commands_.find(sequence->second);
  return command == commands_.end() ? nullptr : &command->second;
}

}  // namespace sim

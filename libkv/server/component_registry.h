// The components of a member, in the order in which they are notified.
#pragma once

#include <array>
#include <cstddef>
#include <initializer_list>
#include <string_view>
#include <vector>

#include "libkv/server/member_component.h"
#include "libraft/base/check.h"

namespace kv {

/// Does not own the components. For the threads, see MemberComponent.
class ComponentRegistry {
 public:
  struct Entry {
    MemberComponent& component;
    /// The peer messages that it receives. Each kind has one receiver at most.
    std::initializer_list<ComponentMessageKind> messages = {};
  };

  /// The components are notified in the order of the list.
  ComponentRegistry(std::initializer_list<Entry> components) {
    for (const Entry& entry : components) {
      components_.push_back(&entry.component);
      for (const ComponentMessageKind kind : entry.messages) {
        MemberComponent*& receiver = receivers_.at(static_cast<std::size_t>(kind));
        RAFT_CHECK(receiver == nullptr);
        receiver = &entry.component;
      }
    }
  }

  /// Calls a function of MemberComponent for all components.
  template <class Function, class... Arguments>
  void notify(Function function, Arguments&... arguments) {
    for (MemberComponent* component : components_) (component->*function)(arguments...);
  }
  /// Decodes a peer message and passes it to its receiver. Messages without a receiver are ignored. So are
  /// those from servers that are not members, except their peer URLs: a member that was just added may still
  /// be unknown here, and must be reached so that this one learns of it.
  void on_message(raft::NodeId from, bool is_member, std::string_view bytes, bool knows_members = true,
                  raft::Term term = {}) {
    const auto message = decode_component_message(bytes);
    if (!message) return;
    // A new member that is too old to read the leader's snapshot would otherwise ask for it for ever.
    const bool is_needed = message->kind == ComponentMessageKind::kVersion && !knows_members;
    if (!is_member && !is_needed && message->kind != ComponentMessageKind::kPeerUrls) return;
    MemberComponent* const component = receivers_[static_cast<std::size_t>(message->kind)];
    if (component != nullptr) component->on_message_of_term(from, term, *message);
  }

 private:
  std::vector<MemberComponent*> components_;
  std::array<MemberComponent*, 128> receivers_{};
};

}  // namespace kv

#include "libkv/server/health/condition.h"

#include "libraft/base/units.h"
#include "libraft/core/describe.h"

namespace kv {

std::vector<std::pair<std::string_view, std::string>> Condition::labels() const {
  switch (kind) {
    case Kind::kAlarm:
      return {{"alarm", part}, {"condition", "alarm"}, {"member", raft::describe(member)}};
    case Kind::kDiskSlow:
    case Kind::kDiskHung:
      return {{"condition", kind == Kind::kDiskSlow ? "disk-slow" : "disk-hung"}, {"disk", part}};
    case Kind::kLinkDown:
    case Kind::kLinkSlow:
      return {{"condition", kind == Kind::kLinkDown ? "link-down" : "link-slow"},
              {"direction", part},
              {"peer", raft::describe(member)}};
    case Kind::kDisksFull:
      return {{"condition", "disks-full"}};
    case Kind::kSecondProcess:
      return {{"condition", "second-process"}, {"peer", raft::describe(member)}};
    case Kind::kDamaged:
      return {{"condition", "damaged"}};
    case Kind::kPaused:
    case Kind::kRaftStalled:
      break;
  }
  return {{"condition", kind == Kind::kPaused ? "paused" : "raft-stalled"}};
}

std::string Condition::text() const {
  const std::string time = raft::format_duration(delay);
  const std::string other = "member " + raft::describe(member);
  switch (kind) {
    case Kind::kAlarm:
      return "the alarm " + part + " is active for " + other;
    case Kind::kDiskSlow:
      return "the disk of the " + part + " is slow: a write takes " + time;
    case Kind::kDiskHung:
      return "a write to the disk of the " + part + " has hung for " + time;
    case Kind::kLinkDown:
      return (part == "to" ? "there has been no connection to " : "nothing has arrived from ") + other +
             " for " + time;
    case Kind::kLinkSlow:
      return (part == "to" ? "entries for " + other + " take " : "a round trip to " + other + " takes ") +
             time;
    case Kind::kDisksFull:
      return "writes are refused, because too few voting members have free space and inodes on their disks";
    case Kind::kSecondProcess:
      return "a second process runs as " + other + ", and is refused";
    case Kind::kDamaged:
      return "the data on its disk is damaged: " + part;
    case Kind::kPaused:
    case Kind::kRaftStalled:
      break;
  }
  return "the raft thread has not run for " + time;
}

std::vector<std::pair<std::string_view, std::string>> ServingOutage::labels() const {
  return {{"condition", "cannot-serve"}, {"reason", reason}};
}

std::string ServingOutage::text() const {
  return "this member cannot serve (" + reason + "), and sends its clients to other members";
}

}  // namespace kv

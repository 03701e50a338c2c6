#include "tools/kvctl/cluster/member_lookup.h"

#include <charconv>
#include <optional>
#include <vector>

#include "tools/common/escape.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::Member;

/// Parses the whole of `text` as a number. `format` is a base for integers, and a std::chars_format for
/// floating-point numbers.
template <class Number>
std::optional<Number> parse_as(const std::string& text, auto format) {
  Number number{};
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number, format);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

std::string describe(const Member& member) {
  if (member.name().empty()) return id_text(member.id()) + " (not started)";
  return member.name() + " (" + id_text(member.id()) + ")";
}

template <class Members>
std::string list(const Members& members) {
  std::string text;
  for (const Member& member : members) text += (text.empty() ? "" : ", ") + describe(member);
  return text;
}

}  // namespace

Outcome<Member> find_member(const etcdserverpb::MemberListResponse& members, const std::string& text) {
  const auto hexadecimal = parse_as<std::uint64_t>(text, 16);
  const auto decimal = parse_as<double>(text, std::chars_format::fixed);
  std::vector<Member> matches;
  for (const Member& member : members.members()) {
    const bool named = !text.empty() && member.name() == text;
    if (named || member.id() == hexadecimal || static_cast<double>(member.id()) == decimal) {
      matches.push_back(member);
    }
  }
  if (matches.empty()) {
    return refuse(kExitNo, "there is no member \"" + text + "\"; the members are " + list(members.members()));
  }
  if (matches.size() > 1) {
    return refuse_usage("\"" + text + "\" matches " + std::to_string(matches.size()) +
                        " members: " + list(matches) + "; use a complete ID or another name");
  }
  return std::move(matches.front());
}

Outcome<Member> find_member(Client& client, const std::string& text) {
  etcdserverpb::MemberListRequest request;
  request.set_linearizable(true);
  TRY_ASSIGN(const auto members, client.call(request));
  return find_member(members, text);
}

}  // namespace tools::kvctl

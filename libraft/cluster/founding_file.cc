#include "libraft/cluster/founding_file.h"

#include <string_view>

#include "libraft/base/checksum.h"
#include "libraft/base/units.h"
#include "libraft/base/url.h"

namespace raft {
namespace {

// Each line begins with one of these words. All numbers have 16 hexadecimal digits.
constexpr std::string_view kFoundingFormat = "kvd founding, format 1\n";
constexpr std::string_view kOptionsWord = "options";
constexpr std::string_view kSelfWord = "self";
constexpr std::string_view kMemberWord = "member";
constexpr std::string_view kFounderWord = "founder";
constexpr std::string_view kImportWord = "etcd";
constexpr std::string_view kImportLogWord = "etcd-log";
constexpr std::string_view kNewerWord = "newer";
constexpr std::string_view kChecksumField = "checksum";

std::string padded_hex(std::uint64_t number) {
  return format_hex(number, 16);
}

std::uint64_t number(std::string_view digits) {
  return parse_number<std::uint64_t>(digits, 16).value_or(0);
}

void append(std::string& text, std::string_view word, std::uint64_t first, const std::string& second) {
  text += std::string(word) + " " + padded_hex(first) + (second.empty() ? "" : " " + second) + "\n";
}

std::string render(const FoundingFile& file) {
  std::string text(kFoundingFormat);
  append(text, kOptionsWord, file.options, "");
  append(text, kSelfWord, file.state.self.member.value(), padded_hex(file.state.self.nonce));
  for (const MemberInfo& member : file.members)
    append(text, kMemberWord, member.id.value(), comma_list(member.peer_urls));
  for (const Founder& founder : file.state.founders)
    append(text, kFounderWord, founder.member.value(), padded_hex(founder.nonce));
  if (file.imported) {
    append(text, kImportWord, file.imported->cluster, padded_hex(file.imported->converted.value()));
    append(text, kImportLogWord, file.imported->last.index.value(),
           padded_hex(file.imported->last.term.value()));
    for (const Founder& other : file.imported->newer)
      append(text, kNewerWord, other.member.value(), padded_hex(other.nonce));
  }
  append(text, kChecksumField, checksum(text), "");
  return text;
}

/// Does not check the format. The caller compares the file with what render() writes for the result.
FoundingFile parse_founding(std::string_view text) {
  FoundingFile file;
  for (const std::string_view line : split_list(text, '\n')) {
    auto words = split_list(line, ' ');
    words.resize(3);
    const NodeId id(number(words[1]));
    if (words[0] == kOptionsWord) file.options = number(words[1]);
    if (words[0] == kSelfWord) file.state.self = {id, number(words[2])};
    if (words[0] == kFounderWord) file.state.founders.push_back({id, number(words[2])});
    if (words[0] == kImportWord)
      file.imported = {.cluster = id.value(), .converted = Index(number(words[2]))};
    if (words[0] == kImportLogWord && file.imported)
      file.imported->last = {Index(id.value()), Term(number(words[2]))};
    if (words[0] == kNewerWord && file.imported) file.imported->newer.push_back({id, number(words[2])});
    if (words[0] != kMemberWord) continue;
    const auto urls = split_list(words[2]);
    file.members.push_back({.id = id, .peer_urls = {urls.begin(), urls.end()}});
  }
  return file;
}

}  // namespace

Result<std::optional<FoundingFile>> read_founding_file(const MemberDirectory& directory) {
  ASSIGN_OR_RETURN(const auto text, directory.read(kFoundingFile));
  FoundingFile file = parse_founding(text.value_or(""));
  return text == render(file) ? std::optional(std::move(file)) : std::nullopt;
}

std::vector<MemberInfo> members_of_first_state(FoundingFile file, const Identity& owner) {
  const bool is_founder = !file.imported && file.state.self.member.value() == owner.member &&
                          founded_cluster(file.state.founders) == owner.cluster;
  return is_founder ? std::move(file.members) : std::vector<MemberInfo>();
}

Result<std::vector<MemberInfo>> members_of_first_state(const MemberDirectory& directory,
                                                       const Identity& owner) {
  ASSIGN_OR_RETURN(auto file, read_founding_file(directory));
  return file ? members_of_first_state(std::move(*file), owner) : std::vector<MemberInfo>();
}

Result<void> write_founding_file(const MemberDirectory& directory, const FoundingFile& file) {
  return directory.write(kFoundingFile, render(file));
}

}  // namespace raft

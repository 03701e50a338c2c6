#include "tools/kvctl/transfer/key_selection.h"

#include <fnmatch.h>

#include <algorithm>
#include <tuple>
#include <utility>

namespace tools::kvctl {
namespace {

bool matches_pattern(const std::string& pattern, std::string key) {
  // fnmatch() would stop at a NUL byte. A pattern cannot contain one, so only wildcards should match it.
  char unused = 1;
  while (pattern.contains(unused) && unused < ' ') ++unused;
  std::ranges::replace(key, '\0', unused);
  return ::fnmatch(pattern.c_str(), key.c_str(), 0) == 0;
}

class SelectedKeys final : public KeySequence {
 public:
  SelectedKeys(std::vector<std::unique_ptr<KeySequence>> parts, KeySelection& selection)
      : parts_(std::move(parts)), selection_(selection) {}

  Outcome<MaybeKey> next() override {
    while (at_ < parts_.size()) {
      TRY_ASSIGN(MaybeKey found, parts_[at_]->next());
      if (!found) {
        parts_[at_++].reset();
      } else if (selection_.match(found->key)) {
        return found;
      }
    }
    return std::nullopt;
  }

 private:
  std::vector<std::unique_ptr<KeySequence>> parts_;
  std::size_t at_ = 0;
  KeySelection& selection_;
};

}  // namespace

KeySelection::KeySelection(Kind kind, std::vector<std::string> arguments) : kind_(kind) {
  for (std::string& text : arguments) {
    std::string literal = kind == Kind::kPatterns ? text.substr(0, text.find_first_of("*?[\\")) : text;
    const bool is_exact = kind != Kind::kPrefixes && literal == text;
    arguments_.push_back({.text = std::move(text), .literal = std::move(literal), .is_exact = is_exact});
  }
  // In this order, a prefix comes directly before everything that it covers.
  std::ranges::sort(arguments_, {}, [](const Argument& one) { return std::tie(one.literal, one.is_exact); });
  const Argument* last = nullptr;
  for (const Argument& argument : arguments_) {
    if (last != nullptr &&
        (last->is_exact ? argument.literal == last->literal : argument.literal.starts_with(last->literal)))
      continue;
    ranges_.push_back(argument.is_exact ? kv::client::KeyRange{.key = argument.literal, .range_end = ""}
                                        : kv::client::prefix_range(argument.literal));
    last = &argument;
  }
}

std::string KeySelection::common_prefix() const {
  const std::string& first = arguments_.front().literal;
  return {first.begin(), std::ranges::mismatch(first, arguments_.back().literal).in1};
}

bool KeySelection::match(const std::string& key) {
  bool any = false;
  for (Argument& argument : arguments_) {
    if (argument.is_exact ? key != argument.literal : !key.starts_with(argument.literal)) continue;
    if (kind_ == Kind::kPatterns && !matches_pattern(argument.text, key)) continue;
    any = argument.has_matched = true;
  }
  return any;
}

std::vector<std::string> KeySelection::unmatched() const {
  std::vector<std::string> texts;
  for (const Argument& argument : arguments_) {
    if (!argument.has_matched) texts.push_back(argument.text);
  }
  return texts;
}

std::unique_ptr<KeySequence> selected_keys(std::vector<std::unique_ptr<KeySequence>> parts,
                                           KeySelection& selection) {
  return std::make_unique<SelectedKeys>(std::move(parts), selection);
}

}  // namespace tools::kvctl

// Changes the case of texts, and joins them.
#pragma once

#include <functional>
#include <string>
#include <string_view>

namespace raft {

/// These two change only ASCII letters, in any locale.
inline std::string lower_case(std::string text) {
  for (char& c : text) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c + 32) : c;
  return text;
}
inline std::string upper_case(std::string text) {
  for (char& c : text) c = c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c;
  return text;
}

/// Joins the texts to which `text` converts the items. Empty ones at the beginning are left out.
template <class Items, class Text = std::identity>
std::string joined(const Items& items, std::string_view separator, const Text& text = {}) {
  std::string all;
  for (const auto& item : items) all.append(all.empty() ? "" : separator).append(text(item));
  return all;
}

}  // namespace raft

#include "tools/kvctl/keys/glob.h"

#include <fnmatch.h>

#include <algorithm>
#include <utility>

#include "tools/kvctl/keys/requests.h"

namespace tools::kvctl {

Outcome<Glob> Glob::parse(std::string pattern) {
  if (pattern.empty() || pattern.contains('\0'))
    return refuse_usage("a pattern must not be empty, or contain a NUL byte");
  Glob glob;
  glob.pattern_ = std::move(pattern);
  return glob;
}

KeyRange Glob::range() const {
  const std::size_t wildcard = pattern_.find_first_of("*?[\\");
  return wildcard == std::string::npos ? KeyRange{pattern_, ""} : prefix_range(pattern_.substr(0, wildcard));
}

bool Glob::matches(std::string key) const {
  // fnmatch() would stop at a NUL byte. The pattern has none, so only wildcards should match it.
  char unused = 1;
  while (pattern_.contains(unused) && unused < ' ') ++unused;
  std::ranges::replace(key, '\0', unused);
  return ::fnmatch(pattern_.c_str(), key.c_str(), 0) == 0;
}

void Glob::filter(etcdserverpb::RangeResponse& response) const {
  auto& kvs = *response.mutable_kvs();
  kvs.erase(std::remove_if(kvs.begin(), kvs.end(), [this](auto& kv) { return !matches(kv.key()); }),
            kvs.end());
}

void Glob::filter(etcdserverpb::WatchResponse& response) const {
  auto& events = *response.mutable_events();
  const auto differs = [this](auto& event) { return !matches(event.kv().key()); };
  events.erase(std::remove_if(events.begin(), events.end(), differs), events.end());
}

Outcome<std::optional<Glob>> read_glob(const ParsedOptions& options,
                                       const std::vector<std::string>& arguments) {
  const auto is_on = [&options](auto name) { return options.exists(name) && options.is_on(name); };
  if (!is_on("glob")) return std::nullopt;
  if (is_on("prefix") || is_on("from-key"))
    return refuse_usage("--glob cannot be used with --prefix or --from-key");
  if (arguments.size() != 1)
    return refuse_usage("--glob needs one pattern; put it in quotes, so that the shell does not expand it");
  TRY_ASSIGN(std::string pattern, read_key(options, arguments[0]));
  TRY_ASSIGN(Glob glob, Glob::parse(std::move(pattern)));
  return std::optional(std::move(glob));
}

}  // namespace tools::kvctl

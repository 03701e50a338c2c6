// Brings the targets of HTTP requests into one form, as Go's server does for etcd.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "libkv/export.h"
#include "libkv/rpc/server.h"

namespace kv::rpc {

/// A target that is a whole URL, as clients send it to proxies (RFC 9112 section 3.2.2).
struct AbsoluteTarget {
  std::string host;    ///< with its port; replaces the header Host
  std::string target;  ///< the path and the query
};

/// Returns nothing for a target in another form.
std::optional<AbsoluteTarget> split_absolute_target(std::string_view target);

/// Decodes the escape sequences of letters, digits and "-._~", which mean the same without (RFC 3986 section
/// 6.2.2.2). All others stay, so that no new delimiter appears.
KV_EXPORT std::string decode_unreserved(std::string_view target);

/// Returns a handler that redirects a path with repeated slashes, "." or ".." to the one without them. It is
/// not served at once, because a proxy may have permitted only that spelling. `next` gets all other valid
/// targets, after decode_unreserved().
KV_EXPORT HttpHandler with_clean_paths(HttpHandler next);

}  // namespace kv::rpc

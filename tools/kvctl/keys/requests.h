// Creates requests from options and arguments, for the commands and for the lines of a transaction.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/client/client.h"
#include "tools/common/cli/options.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

/// Formats a lease ID like etcd, with 16 hexadecimal digits.
std::string lease_text(std::int64_t lease);
/// Parses a hexadecimal lease ID. Fails with kExitUsage.
Outcome<std::int64_t> parse_lease_id(const std::string& text);

/// Parses the value of --ttl: a number of seconds, as in etcdctl, or a duration such as 1m30s. It must be at
/// least one second. Fails with kExitUsage.
Outcome<std::chrono::seconds> read_ttl(const std::string& text);

bool covers_all_keys(const KeyRange& range);

/// Returns the range for the arguments KEY [RANGE_END] and the options --prefix, --from-key, --key-hex and
/// --key-b64. With --prefix or --from-key, an empty KEY means all keys. Fails with kExitUsage.
Outcome<KeyRange> key_range(const ParsedOptions& options);
/// The same with `arguments` instead of those in `options`.
Outcome<KeyRange> key_range(const ParsedOptions& options, const std::vector<std::string>& arguments);

/// Decodes a key if --key-hex or --key-b64 is set. Fails with kExitUsage.
Outcome<std::string> read_key(const ParsedOptions& options, const std::string& argument);

/// Create the requests of get and del from their options and arguments. Fail with kExitUsage.
Outcome<etcdserverpb::RangeRequest> range_request(const ParsedOptions& options);
Outcome<etcdserverpb::DeleteRangeRequest> delete_request(const ParsedOptions& options);

/// Whether the request counts keys and has a filter on revisions, which servers ignore when they count.
bool counts_with_filter(const etcdserverpb::RangeRequest& request);

/// Creates a request that writes `value` to the key in the first argument. Fails with kExitUsage, for example
/// if the lease ID is not hexadecimal.
Outcome<etcdserverpb::PutRequest> put_request(const ParsedOptions& options, std::string value);

}  // namespace tools::kvctl

// Creates requests from options and arguments, for the commands and for the lines of a transaction.
#pragma once

#include <array>
#include <cstdint>
#include <istream>
#include <string>
#include <vector>

#include "libkv/client/client.h"
#include "libkv/client/txn.h"
#include "tools/common/cli/options.h"
#include "tools/kvctl/settings.h"

namespace tools::kvctl {

inline constexpr std::array kKeyOptions = {
    OptionSpec{.name = "key-hex", .help = "KEY is given in hexadecimal"},
    OptionSpec{.name = "key-b64", .help = "KEY is given in base64"},
};

inline constexpr std::array kKeyRangeOptions = {
    OptionSpec{.name = "prefix", .help = "match all keys that start with KEY"},
    OptionSpec{.name = "from-key", .help = "match all keys greater than or equal to KEY"},
};

inline constexpr std::array kReadOptions = {
    count_option("limit", "N", "return at most N keys (0: no limit)"),
    count_option("rev", "N", "read the data as of revision N (0: latest)"),
    choice_option("order", "ORDER", "ASCEND|DESCEND", "sort order: ASCEND or DESCEND"),
    choice_option("sort-by", "FIELD", "CREATE|KEY|MODIFY|VALUE|VERSION",
                  "sort by CREATE, KEY, MODIFY, VALUE or VERSION"),
    OptionSpec{.name = "keys-only", .help = "print keys without values"},
    OptionSpec{.name = "count-only", .help = "print only the number of keys"},
    count_option("min-create-rev", "N", "only keys created at revision N or later"),
    count_option("max-create-rev", "N", "only keys created at revision N or earlier"),
    count_option("min-mod-rev", "N", "only keys last modified at revision N or later"),
    count_option("max-mod-rev", "N", "only keys last modified at revision N or earlier"),
};

inline constexpr std::array kPutOptions = {
    text_option("lease", "ID", "attach the key to this lease (hexadecimal)"),
    OptionSpec{.name = "prev-kv", .help = "also print the previous key and value"},
    OptionSpec{.name = "ignore-value", .help = "keep the current value; VALUE must be omitted"},
    OptionSpec{.name = "ignore-lease", .help = "keep the current lease"},
    text_option("value-file", "FILE", "store the content of FILE; VALUE must be omitted"),
    OptionSpec{.name = "literal", .help = "store VALUE as given, even if it is - or starts with @"},
};

inline constexpr std::array kDeleteOptions = {
    OptionSpec{.name = "prev-kv", .help = "also print the deleted keys and values"},
    OptionSpec{.name = "all", .help = "confirm that all keys, or all below /, are to be deleted"},
    OptionSpec{.name = "range", .help = "delete the keys from KEY up to, but not including, RANGE_END"},
};

/// Conditions on the key of a put or a del (see conditions()).
inline constexpr std::array kConditionOptions = {
    OptionSpec{.name = "if-absent", .help = "require that the key does not exist"},
    OptionSpec{.name = "if-present", .help = "require that the key exists"},
    count_option("if-version", "N", "require that the key has version N (0: does not exist)"),
    count_option("if-mod-rev", "N", "require that the key was last modified at revision N"),
    count_option("if-create-rev", "N", "require that the key was created at revision N"),
    text_option("if-value", "VALUE", "require that the key has this value"),
};

inline constexpr auto kGetRequestOptions = concat(kKeyRangeOptions, kReadOptions, kKeyOptions);
inline constexpr auto kPutRequestOptions = concat(kPutOptions, kKeyOptions);
inline constexpr auto kDeleteRequestOptions = concat(kKeyRangeOptions, kDeleteOptions, kKeyOptions);

/// Formats a lease ID like etcd, with 16 hexadecimal digits.
std::string lease_text(std::int64_t lease);
/// Parses a lease ID with parse_id(). Fails with kExitUsage.
Outcome<std::int64_t> parse_lease_id(const std::string& text);

/// Parses the value of --ttl: a number of seconds, as in etcdctl, or a duration such as 1m30s. It must be at
/// least one second. Fails with kExitUsage.
Outcome<std::chrono::seconds> read_ttl(const std::string& text);

bool covers_all_keys(const KeyRange& range);

/// Returns the range for the arguments KEY [RANGE_END] and the options --prefix, --from-key, --glob,
/// --key-hex and --key-b64. With --prefix or --from-key, an empty KEY means all keys. Fails with kExitUsage.
Outcome<KeyRange> key_range(const ParsedOptions& options, const std::vector<std::string>& arguments);

/// Decodes a key if --key-hex or --key-b64 is set. Fails with kExitUsage.
Outcome<std::string> read_key(const ParsedOptions& options, const std::string& argument);

/// Create the requests of get and del from their options and arguments. Fail with kExitUsage.
Outcome<etcdserverpb::RangeRequest> range_request(const ParsedOptions& options);
/// Refuses to change all keys that begin with a slash, as "$UNSET/" would, unless --all is given.
Outcome<void> check_is_not_root(const KeyRange& range, const ParsedOptions& options);

Outcome<etcdserverpb::DeleteRangeRequest> delete_request(const ParsedOptions& options);

/// Whether the request has a filter on revisions. Servers ignore these when they count.
bool has_revision_filter(const etcdserverpb::RangeRequest& request);

/// Read all bytes of a value. Fail with kExitNoInput, kExitIo or kExitLimit.
Outcome<std::string> read_value(std::istream& in, const std::string& where);
Outcome<std::string> read_value_file(const std::string& path);

/// Creates a request that writes `value` to the key in the first argument. Fails with kExitUsage, for example
/// if the lease ID is invalid.
Outcome<etcdserverpb::PutRequest> put_request(const ParsedOptions& options, std::string value);

/// Returns one comparison for each --if option that was given. All of them must be true.
std::vector<etcdserverpb::Compare> conditions(const ParsedOptions& options, const std::string& key);

/// Sends a write, in a transaction if there are `compares`. Fails with kExitConflict unless all of them are
/// true; the text contains the version and the revisions of the key.
Outcome<etcdserverpb::PutResponse> write_if(Client& client, std::vector<etcdserverpb::Compare> compares,
                                            etcdserverpb::PutRequest request);
Outcome<etcdserverpb::DeleteRangeResponse> write_if(Client& client,
                                                    std::vector<etcdserverpb::Compare> compares,
                                                    etcdserverpb::DeleteRangeRequest request);

/// The same for a read.
Outcome<etcdserverpb::RangeResponse> read_if(Client& client, std::vector<etcdserverpb::Compare> compares,
                                             etcdserverpb::RangeRequest request);

}  // namespace tools::kvctl

// The options of get, put and del, which are also available in the requests of a transaction.
#pragma once

#include <array>

#include "tools/common/cli/options.h"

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
    OptionSpec{.name = "order",
               .kind = ValueKind::kChoice,
               .placeholder = "ORDER",
               .help = "sort order: ASCEND or DESCEND",
               .choices = "ASCEND|DESCEND"},
    OptionSpec{.name = "sort-by",
               .kind = ValueKind::kChoice,
               .placeholder = "FIELD",
               .help = "sort by CREATE, KEY, MODIFY, VALUE or VERSION",
               .choices = "CREATE|KEY|MODIFY|VALUE|VERSION"},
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
};

inline constexpr std::array kDeleteOptions = {
    OptionSpec{.name = "prev-kv", .help = "also print the deleted keys and values"},
    OptionSpec{.name = "all", .help = "confirm that all keys in the store are to be deleted"},
    OptionSpec{.name = "range", .help = "accepted for compatibility with etcdctl; has no effect"},
};

/// Conditions on the key of a put or a del (see conditions.h).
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

}  // namespace tools::kvctl

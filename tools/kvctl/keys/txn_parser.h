// Parses transactions in etcdctl's text format: comparisons, a blank line, the requests to run if all of them
// are true, a blank line, and the requests to run otherwise.
#pragma once

#include <functional>
#include <istream>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "libkv/api/proto/rpc.pb.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"

namespace tools::kvctl {

/// A transaction is one request, so it is held in memory. Beyond these limits, parsing fails with kExitLimit.
inline constexpr int kTxnSectionItemsMax = 1 << 20;  ///< the highest --max-txn-ops that kvd applies
inline constexpr std::size_t kTxnBytesMax = 256U << 20U;
/// A line with more words is malformed: kExitData.
inline constexpr std::size_t kLineWordsMax = 10'000;

/// Parses a comparison such as `version("k") > "0"`. It consists of a target (version, ver, create, c, mod,
/// m, value, val or lease), a quoted key, one of the operators = != < >, and a value with or without quotes.
/// Fails with kExitData.
Outcome<etcdserverpb::Compare> parse_compare(std::string_view typed);

/// Parses the words that follow the `verb` of a request.
using ParseWords = std::function<Outcome<ParsedOptions>(
    std::string_view verb, std::span<const OptionSpec> options, const std::vector<std::string>& words)>;

/// Parses a `get`, `put` or `del` request with its options and arguments, by default with parse_options().
/// Fails with kExitData.
Outcome<etcdserverpb::RequestOp> parse_operation(std::string_view line, const ParseWords& parse_words = {});

/// Splits a line into words. Words in "double" quotes can contain escapes, words in 'single' quotes cannot.
/// Fails with kExitData.
Outcome<std::vector<std::string>> split_words(std::string_view line);

/// Reads a whole transaction. Each section must end with an empty line. `prompt` is called
/// with the name of each section before it is read. Fails with kExitData if a line is invalid; the text
/// contains its number. While `has_input` returns true after the last section, only empty lines may follow.
Outcome<etcdserverpb::TxnRequest> parse_transaction(std::istream& in,
                                                    const std::function<void(std::string_view)>& prompt,
                                                    const std::function<bool()>& has_input = {},
                                                    const ParseWords& parse_words = {});

}  // namespace tools::kvctl

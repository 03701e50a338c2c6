#include "tools/kvctl/keys/txn_parser.h"

#include <algorithm>
#include <optional>
#include <type_traits>

#include "libraft/base/file_text.h"
#include "libraft/base/utf8.h"
#include "tools/common/files/line_reader.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/keys/requests.h"

namespace tools::kvctl {
namespace {

using etcdserverpb::Compare;
using etcdserverpb::RequestOp;
using etcdserverpb::TxnRequest;

constexpr std::string_view kBlanks = " \t\r\v\f";

std::unexpected<Failure> bad_txn(std::string_view text) {
  return refuse(Failure{kExitData, printable(text), EtcdExit::kInvalidInput});
}

std::unexpected<Failure> unbalanced_quotes(std::string_view line) {
  return bad_txn("unbalanced quotes, or an invalid escape: " + std::string(line));
}

std::string_view trim(std::string_view text) {
  const auto first = text.find_first_not_of(kBlanks);
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(kBlanks) - first + 1);
}

bool take(std::string_view& text, std::string_view token) {
  text = trim(text);
  if (!text.starts_with(token)) return false;
  text.remove_prefix(token.size());
  return true;
}

std::optional<Compare::CompareTarget> parse_target(std::string_view name) {
  if (name == "ver" || name == "version") return Compare::VERSION;
  if (name == "c" || name == "create") return Compare::CREATE;
  if (name == "m" || name == "mod") return Compare::MOD;
  if (name == "val" || name == "value") return Compare::VALUE;
  if (name == "lease") return Compare::LEASE;
  return std::nullopt;
}

std::optional<Compare::CompareResult> take_result(std::string_view& text) {
  if (take(text, "!=")) return Compare::NOT_EQUAL;
  if (take(text, "=")) return Compare::EQUAL;
  if (take(text, "<")) return Compare::LESS;
  if (take(text, ">")) return Compare::GREATER;
  return std::nullopt;
}

bool set_operand(Compare& compare, const std::string& text) {
  if (compare.target() == Compare::VALUE) {
    compare.set_value(text);
    return true;
  }
  if (compare.target() == Compare::LEASE) {
    const auto lease = parse_lease_id(text);
    if (lease) compare.set_lease(*lease);
    return lease.has_value();
  }
  const auto number = parse_number<std::int64_t>(text);
  if (!number) return false;
  if (compare.target() == Compare::VERSION) compare.set_version(*number);
  if (compare.target() == Compare::CREATE) compare.set_create_revision(*number);
  if (compare.target() == Compare::MOD) compare.set_mod_revision(*number);
  return true;
}

std::optional<std::string> take_operand(std::string_view text) {
  text = trim(text);
  if (!text.starts_with('"'))
    return text.empty() || raft::has_no_break_space(text) ? std::nullopt : std::optional(std::string(text));
  auto value = unquote(text);
  return trim(text).empty() ? value : std::nullopt;
}

Outcome<std::string> take_word(std::string_view& rest, std::string_view line) {
  if (rest.starts_with('"')) {
    auto word = unquote(rest);
    if (!word) return unbalanced_quotes(line);
    return std::move(*word);
  }
  std::size_t length = rest.find_first_of(kBlanks);
  std::size_t skip = 0;
  if (rest.starts_with('\'')) {
    rest.remove_prefix(1);
    length = rest.find('\'');
    if (length == std::string_view::npos) return unbalanced_quotes(line);
    skip = 1;
  }
  std::string word(rest.substr(0, length));
  if (skip == 0 && raft::has_no_break_space(word)) {
    return bad_txn("a word contains a no-break space; replace it with a space, or put the word in quotes: " +
                   std::string(line));
  }
  rest.remove_prefix(std::min(rest.size(), word.size() + skip));
  return word;
}

Outcome<RequestOp> make_operation(const std::string& verb, const std::vector<std::string>& words,
                                  const ParseWords& parse_words) {
  const auto parse = [&](std::span<const OptionSpec> options) {
    return parse_words ? parse_words(verb, options, words) : parse_options({options, {}}, words);
  };
  RequestOp operation;
  if (verb == "get") {
    TRY_ASSIGN(const ParsedOptions options, parse(kGetRequestOptions));
    TRY_ASSIGN(*operation.mutable_request_range(), range_request(options));
    if (operation.request_range().count_only() && has_revision_filter(operation.request_range()))
      return bad_txn("in a transaction, --count-only cannot be used with filters on revisions");
  } else if (verb == "del") {
    TRY_ASSIGN(const ParsedOptions options, parse(kDeleteRequestOptions));
    TRY_ASSIGN(*operation.mutable_request_delete_range(), delete_request(options));
  } else if (verb == "put") {
    TRY_ASSIGN(const ParsedOptions options, parse(kPutRequestOptions));
    const auto& arguments = options.arguments();
    const bool is_in_file = options.is_set("value-file");
    if (is_in_file && options.is_on("ignore-value"))
      return bad_txn("--value-file and --ignore-value cannot be used together");
    if (arguments.size() != (is_in_file || options.is_on("ignore-value") ? 1U : 2U))
      return bad_txn("put requires KEY and VALUE");
    std::string value = arguments.size() > 1 ? arguments[1] : "";
    if (is_in_file) {
      TRY_ASSIGN(value, read_value_file(options.text("value-file")));
      if (value.empty()) return bad_txn("the file is empty; for an empty value, write \"\" instead");
    }
    TRY_ASSIGN(*operation.mutable_request_put(), put_request(options, std::move(value)));
  } else {
    return bad_txn("unknown request \"" + verb + "\"; must be get, put or del");
  }
  return operation;
}

std::unexpected<Failure> with_line_number(std::size_t number, const Failure& failure) {
  return refuse(
      Failure{failure.exit, "line " + std::to_string(number) + ": " + failure.text, failure.of_etcd});
}

/// Returns the quote that is open at the end of `line`, or 0. `open` is the one that was open before it. In a
/// request, quotes only count at the beginning of a word. A comparison only has double quotes.
char open_quote_after(std::string_view line, char open, bool is_comparison) {
  for (std::size_t i = 0; i < line.size(); ++i) {
    const char c = line[i];
    if (open == 0) {
      const bool begins_word = i == 0 || kBlanks.contains(line[i - 1]);
      if (is_comparison ? c == '"' : begins_word && (c == '"' || c == '\'')) open = c;
    } else if (c == open) {
      open = 0;
    } else if (open == '"' && c == '\\') {
      ++i;
    }
  }
  return open;
}

/// Returns nothing at the end of the input. `bytes_before` of the same item count towards the limit.
Outcome<std::optional<std::string>> read_txn_line(LineReader& reader, std::size_t bytes_before) {
  using enum LineReader::Next;
  std::string line;
  const auto next = reader.next(line);
  if (next == kTooLong || bytes_before + line.size() > kInputLineBytesMax)
    return refuse(kExitLimit, "longer than the limit of " + std::to_string(kInputLineBytesMax) + " bytes");
  if (next == kFailed) return refuse(reader.failure());
  if (!raft::is_utf8(line))
    return bad_txn(R"(is not UTF-8; save the file as UTF-8, or write other bytes as "\xHH")");
  return next == kEnd ? std::nullopt : std::optional(std::move(line));
}

/// Parses the item that begins with the line `text`, and reads further lines while a quote is open.
template <class Item>
Outcome<Item> read_item(LineReader& reader, std::string text, const auto& parse) {
  constexpr bool kIsComparison = std::is_same_v<Item, Compare>;
  if (auto item = parse(trim(text))) return item;  // an operand without quotes may contain one
  for (char open = open_quote_after(text, 0, kIsComparison); open != 0;) {
    TRY_ASSIGN(const auto line, read_txn_line(reader, text.size()));
    if (!line) return bad_txn("unbalanced quotes: " + text.substr(0, text.find('\n')));
    open = open_quote_after(*line, open, kIsComparison);
    text.append("\n").append(*line);
  }
  return parse(trim(text));
}

Failure txn_too_large() {
  return {kExitLimit, "a transaction can have " + std::to_string(kTxnSectionItemsMax) +
                          " comparisons or requests in each section, and " + std::to_string(kTxnBytesMax) +
                          " bytes in all; to write more keys, use kvctl import"};
}

/// Reads a section, which ends with a blank line. Adds the size of its items to `bytes`.
template <class Item, class Parse>
Outcome<void> read_section(LineReader& reader, std::size_t& bytes,
                           google::protobuf::RepeatedPtrField<Item>& items, Parse parse) {
  for (;;) {
    auto line = read_txn_line(reader, 0);
    const std::size_t number = reader.number();
    if (!line) return with_line_number(number, line.error());
    // The program that writes the transaction may have failed halfway.
    if (!*line) {
      return with_line_number(
          number, bad_txn("the input ends too early; each of the three sections must end with an empty line")
                      .error());
    }
    if (trim(**line).empty()) return {};
    auto item = read_item<Item>(reader, std::move(**line), parse);
    if (!item) return with_line_number(number, item.error());
    bytes += item->ByteSizeLong();
    if (items.size() == kTxnSectionItemsMax || bytes > kTxnBytesMax)
      return with_line_number(number, txn_too_large());
    *items.Add() = std::move(*item);
  }
}

}  // namespace

Outcome<Compare> parse_compare(std::string_view line) {
  const std::string malformed = "malformed comparison: " + std::string(line) +
                                (raft::has_no_break_space(line) ? " (it has a no-break space)" : "");
  const auto open = line.find('(');
  if (open == std::string_view::npos) return bad_txn(malformed + " (a blank line ends the comparisons)");
  const std::string_view name = trim(line.substr(0, open));
  const auto target = parse_target(name);
  if (!target) return bad_txn(malformed + " (unknown target " + std::string(name) + ")");
  std::string_view rest = trim(line.substr(open + 1));
  auto key = unquote(rest);
  if (!key || !take(rest, ")")) return bad_txn(malformed + " (the key must be in double quotes)");
  const auto result = take_result(rest);
  if (!result) return bad_txn(malformed + " (the operator must be one of = != < >)");
  const auto operand = take_operand(rest);
  Compare compare;
  compare.set_target(*target);
  compare.set_result(*result);
  compare.set_key(std::move(*key));
  if (!operand || !set_operand(compare, *operand))
    return bad_txn(malformed + " (not a value for " + std::string(name) + ")");
  return compare;
}

Outcome<std::vector<std::string>> split_words(std::string_view line) {
  std::vector<std::string> words;
  for (std::string_view rest = trim(line); !rest.empty(); rest = trim(rest)) {
    if (words.size() == kLineWordsMax)
      return bad_txn("more than the limit of " + std::to_string(kLineWordsMax) +
                     " words; put a value with spaces in quotes");
    TRY_ASSIGN(std::string word, take_word(rest, line));
    // As two words, `del "a"b` would delete a range.
    if (!rest.empty() && !kBlanks.contains(rest.front()))
      return bad_txn("a space is missing after the closing quote: " + std::string(line));
    words.push_back(std::move(word));
  }
  return words;
}

Outcome<RequestOp> parse_operation(std::string_view line, const ParseWords& parse_words) {
  TRY_ASSIGN(std::vector<std::string> words, split_words(line));
  if (words.empty()) return bad_txn("an empty request");
  const std::string verb = words.front();
  words.erase(words.begin());
  auto operation = make_operation(verb, words, parse_words);
  if (!operation) return bad_txn("invalid txn request: " + std::string(line) + ": " + operation.error().text);
  return operation;
}

Outcome<TxnRequest> parse_transaction(std::istream& in, const std::function<void(std::string_view)>& prompt,
                                      const std::function<bool()>& has_input, const ParseWords& parse_words) {
  const auto parse_request = [&](std::string_view line) { return parse_operation(line, parse_words); };
  TxnRequest request;
  std::size_t bytes = 0;
  LineReader reader(in, kInputLineBytesMax);
  const auto read = [&](std::string_view title, auto& items, const auto& parse) -> Outcome<void> {
    prompt(title);
    return read_section(reader, bytes, items, parse);
  };
  TRY(read("compares:", *request.mutable_compare(), parse_compare));
  TRY(read("success requests (get, put, del):", *request.mutable_success(), parse_request));
  TRY(read("failure requests (get, put, del):", *request.mutable_failure(), parse_request));
  for (std::string line; has_input && has_input() && reader.next(line) == LineReader::Next::kLine;) {
    if (trim(line).empty()) continue;
    return with_line_number(reader.number(),
                            {kExitData, "text after the third section; each empty line ends a section"});
  }
  return request;
}

}  // namespace tools::kvctl

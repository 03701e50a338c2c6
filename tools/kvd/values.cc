#include "tools/kvd/values.h"

#include <algorithm>
#include <limits>
#include <span>
#include <utility>

#include "libkv/member/settings/numbers.h"
#include "libkv/member/settings/security.h"
#include "libraft/base/text.h"
#include "tools/common/output/text.h"

namespace tools::kvd {
namespace {

using std::chrono::milliseconds;

bool is_listed(std::string_view word, std::string_view list) {
  return std::ranges::count(split_list(list), word) > 0;
}

/// Parses an integer as Go writes it: 1_000, 0x10, 0b10, and 0o10 or 010 in octal. Numbers that need all 64
/// bits become the largest one with a sign.
std::optional<std::int64_t> parse_go_integer(std::string text) {
  const bool negative = text.starts_with('-');
  if (negative || text.starts_with('+')) text.erase(0, 1);
  if (text.starts_with('_') || text.ends_with('_') || text.contains("__")) return std::nullopt;
  std::erase(text, '_');
  const std::string prefix = raft::lower_case(text.substr(0, 2));
  const int base = prefix == "0x" ? 16 : prefix == "0b" ? 2 : prefix.starts_with('0') ? 8 : 10;
  if (is_listed(prefix, "0x,0b,0o")) text.erase(0, 2);
  const auto size = parse_number<std::uint64_t>(text, base);
  if (!size) return std::nullopt;
  const auto number =
      static_cast<std::int64_t>(std::min<std::uint64_t>(*size, std::numeric_limits<std::int64_t>::max()));
  return negative ? -number : number;
}

/// As in Go, only 0 needs no unit.
std::optional<std::chrono::nanoseconds> parse_go_duration(std::string_view text) {
  return parse_duration_with_unit(text == "0" ? "0s" : text);
}

PlainValue plain_number(const OptionSpec& option, const std::string& text) {
  auto number = parse_go_integer(text);
  if (!number) number = parse_measured(text, option.measure);
  if (!number) return {.text = text};
  const kv::member::NumberRule rule = kv::member::number_rule(option.name);
  const std::int64_t value = rule.effective(*number, parse_integer(option.default_value).value_or(0));
  return {.text = std::to_string(value),
          .differs = value != *number && (*number != 0 || !rule.zero_is_default)};
}

/// Durations of 0 or less leave the defaults of etcd or gRPC in effect. One below a millisecond probably
/// lacks its unit in the configuration file.
PlainValue plain_duration(const OptionSpec& option, const std::string& text) {
  const bool negative = text.starts_with('-');
  const std::string size = text.substr(negative || text.starts_with('+') ? 1 : 0);
  const auto duration = parse_go_duration(size);
  if (!duration) return {.text = text};
  if (!negative && *duration >= std::chrono::milliseconds(1)) return {.text = size};
  if (option.name == "grpc-keepalive-min-time") return {.text = "0"};
  return {.text = std::string(option.default_value), .differs = duration->count() != 0};
}

/// etcd also writes Unix sockets as unix:PATH, and ignores repetitions.
std::string plain_urls(const std::string& text) {
  std::vector<std::string> urls;
  for (const std::string_view item : split_list(text)) {
    std::string url(item);
    if ((url.starts_with("unix:") || url.starts_with("unixs:")) && !url.contains("://"))
      url.insert(url.find(':') + 1, "//");
    if (std::ranges::count(urls, url) == 0) urls.push_back(std::move(url));
  }
  return comma_list(urls);
}

/// Go still knows cipher suites with RC4 and 3DES, and OpenSSL does not.
PlainValue plain_cipher_suites(const OptionSpec& /*option*/, const std::string& text) {
  const std::vector<std::string_view> all = split_list(text);
  std::vector<std::string> kept;
  for (const std::string_view suite : all) {
    if (!suite.contains("_WITH_RC4_") && !suite.contains("_WITH_3DES_")) kept.emplace_back(suite);
  }
  if (kept.empty() || kept.size() == all.size()) return {.text = text};
  return {.text = comma_list(kept), .differs = true};
}

PlainValue plain_retention(const OptionSpec& /*option*/, const std::string& text) {
  return {.text = text.empty() ? "0" : text};
}

PlainValue plain_token_type(const OptionSpec& option, const std::string& text) {
  return {.text = text.empty() ? std::string(option.default_value) : text, .differs = text.empty()};
}

/// Also returns nothing for a duration above 0 and below a millisecond, which is probably a mistake in the
/// unit.
std::optional<milliseconds> parse_milliseconds(std::string_view text) {
  const auto parsed = parse_go_duration(text);
  if (!parsed || (parsed->count() > 0 && *parsed < milliseconds(1))) return std::nullopt;
  return std::chrono::duration_cast<milliseconds>(*parsed);
}

/// Returns what is wrong with a value, or an empty string. As in etcd, a duration needs a unit, and the case
/// of letters matters.
std::string find_error(const OptionSpec& option, const std::string& value) {
  if (option.kind == ValueKind::kSwitch)
    return value == "true" || value == "false" ? "" : "must be true or false";
  if (option.kind == ValueKind::kDuration)
    return parse_milliseconds(value) ? "" : "must be a duration like 300ms, 5s or 2h";
  if (option.kind == ValueKind::kChoice) return find_choice_error(option, value);
  if (option.kind != ValueKind::kCount) return "";
  const auto number = parse_integer(value);
  const kv::member::NumberRule rule = kv::member::number_rule(option.name);
  return number && rule.allows(*number) ? "" : rule.requirement() + std::string(other_forms(option.measure));
}

void read_peers_to_join(SettingsReader& reader, std::string_view name, Config& config) {
  config.join_peers = texts(reader.read_urls(name));
}

/// Reads the retention as etcd does: a number without a unit means hours, or revisions with
/// --auto-compaction-mode=revision.
void read_retention(SettingsReader& reader, std::string_view name, Config& config) {
  using Mode = kv::AutoCompactionOptions::Mode;
  const bool by_revision = config.auto_compaction.mode == Mode::kRevision;
  // The default is a duration. As in etcd, there is no default for a number of revisions.
  const bool unset = by_revision && !reader.is_set(name);
  const std::string text = unset ? "0" : reader.text(name);
  const std::int64_t number = parse_integer(text).value_or(-1);
  config.compacts_by_default = !reader.is_set(name);
  kv::AutoCompactionOptions& options = config.auto_compaction;
  options = {};
  if (by_revision) {
    if (number < 0 && parse_milliseconds(text)) {
      // etcd keeps as many revisions as the duration has nanoseconds.
      reader.warn(
          "--auto-compaction-retention is a duration, but --auto-compaction-mode is revision; as in etcd, "
          "all history is kept");
    } else if (number < 0) {
      reader.add_error(name, "must be a number of revisions with --auto-compaction-mode=revision");
    }
    if (number >= 0) options = {.mode = Mode::kRevision, .revisions = number};
    return;
  }
  constexpr std::int64_t kHoursMax = 1000000;
  const auto period = number >= 0 && number <= kHoursMax
                          ? std::optional(milliseconds(std::chrono::hours(number)))
                          : parse_milliseconds(text);
  if (!period) reader.add_error(name, "must be a number of hours or a duration like 30m or 2h");
  if (period) options = {.mode = Mode::kPeriodic, .period = *period};
}

void read_cipher_suites(SettingsReader& reader, std::string_view name, Config& config) {
  raft::TlsPolicy& policy = config.client_tls.policy;
  const std::string suites = reader.text(name);
  const auto is_of_tls13 = [](std::string_view suite) {
    return is_listed(suite, "TLS_AES_128_GCM_SHA256,TLS_AES_256_GCM_SHA384,TLS_CHACHA20_POLY1305_SHA256");
  };
  if (suites.empty()) return;
  if (policy.min == raft::TlsVersion::kTls13) {
    reader.add_error(name, kv::member::kNoSuitesForTls13);
  } else if (policy.max == raft::TlsVersion::kTls13 && std::ranges::all_of(split_list(suites), is_of_tls13)) {
    policy.min = raft::TlsVersion::kTls13;  // TLS 1.2 has no cipher suite left
  } else if (auto ciphers = raft::openssl_ciphers(split_list(suites))) {
    policy.ciphers = std::move(*ciphers);
  } else {
    reader.add_error(name, ciphers.error().what);
  }
}

void read_token_type(SettingsReader& reader, std::string_view option, Config& config) {
  const std::string text = reader.text(option);
  const std::vector<std::string_view> words = split_list(text);
  const std::string_view type = words.front();
  if (type != "simple" && type != "jwt") {
    return reader.add_error(option, "must be simple, or begin with jwt,sign-method=");
  }
  std::map<std::string, std::string> values;
  for (const std::string_view word : std::span(words).subspan(1)) {
    const std::size_t equals = word.find('=');
    const std::string name(word.substr(0, equals));
    if (equals == std::string_view::npos) {
      reader.add_error(option, "must have the form jwt,NAME=VALUE,...");
    } else if (!values.emplace(name, word.substr(equals + 1)).second) {
      reader.add_error(option, "must not set " + name + " twice");
    }
  }
  if (type != "jwt") return;
  kv::JwtOptions& jwt = config.jwt.emplace();
  for (auto& [name, value] : values) {
    if (name == "sign-method") {
      jwt.method = value;
    } else if (name == "pub-key") {
      jwt.public_key_file = value;
    } else if (name == "priv-key") {
      jwt.private_key_file = value;
    } else if (name != "ttl") {
      reader.add_error(option, "must not set " + name + "; it takes sign-method, priv-key, pub-key and ttl");
    } else if (const auto ttl = parse_milliseconds(value)) {
      jwt.ttl = *ttl;
    } else if (!value.empty()) {
      reader.add_error(option, "must have a ttl of at least 1s, such as 10m");
    }
  }
}

}  // namespace

constexpr Syntax kPeersToJoin{plain_value, read_peers_to_join};
constexpr Syntax kRetention{plain_retention, read_retention};
constexpr Syntax kCipherSuites{plain_cipher_suites, read_cipher_suites};
constexpr Syntax kTokenType{plain_token_type, read_token_type};

PlainValue plain_value(const OptionSpec& option, const std::string& text) {
  if (option.kind == ValueKind::kSwitch) {
    if (is_listed(text, "1,t,T,TRUE,True")) return {.text = "true"};
    return {.text = is_listed(text, "0,f,F,FALSE,False") ? "false" : text};
  }
  if (option.support != Support::kSupported) return {.text = text};
  if (text.empty() && option.empty_is_default) return {.text = std::string(option.default_value)};
  if (option.kind == ValueKind::kCount || option.kind == ValueKind::kNumber)
    return plain_number(option, text);
  if (option.kind == ValueKind::kDuration) return plain_duration(option, text);
  return {.text = option.name.ends_with("-urls") ? plain_urls(text) : text};
}

PlainValue plain_log_level(const OptionSpec& option, const std::string& text) {
  const std::string level = raft::lower_case(text);
  if (level == "warning") return {.text = "warn"};
  if (level == "dpanic") return {.text = "panic"};
  return plain_value(option, find_choice_error(option, level).empty() ? level : text);
}

std::string find_choice_error(const OptionSpec& option, std::string_view value) {
  const auto choices = split_list(option.choices, '|');
  return std::ranges::count(choices, value) > 0 ? "" : "must be one of: " + raft::joined(choices, ", ");
}

void SettingsReader::check(const OptionSpec& option, const Setting& setting) {
  const bool is_requested = !setting.value.empty() && setting.value != "false";
  if (option.support == Support::kIgnored) {
    warn(setting.origin + " is an option of etcd that has no effect in kvd");
  } else if (option.support == Support::kSupported) {
    if (const std::string error = find_error(option, setting.value); !error.empty())
      add_error(option.name, error);
  } else if (is_requested) {
    const char* const instead =
        option.name.starts_with("discovery") ? "; list the members in --initial-cluster instead" : "";
    checked.errors.push_back(setting.origin + " is '" + setting.value +
                             "'; kvd does not support this option, so it must not be set" + instead);
  }
}

std::vector<Url> SettingsReader::read_urls(std::string_view name) {
  if (!is_set(name) || text(name).empty()) return {};
  auto urls = parse_urls(text(name), name.contains("peer") ? UrlUse::kPeers : UrlUse::kClients);
  if (!urls) {
    const auto& [code, url, what, cause, remedy] = urls.error();
    add_error(name, url == text(name) ? what : "has the URL '" + url + "', which " + what);
    return {};
  }

  return *urls;
}

std::string SettingsReader::describe(std::string_view name, const std::string& what) const {
  if (!is_set(name)) return "--" + std::string(name) + " is not set; it " + what;
  return options.origin(name) + " is '" + text(name) + "'; it " + what;
}

}  // namespace tools::kvd

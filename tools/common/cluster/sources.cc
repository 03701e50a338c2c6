#include "tools/common/cluster/sources.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <functional>
#include <initializer_list>
#include <iostream>
#include <set>
#include <span>
#include <string_view>
#include <utility>

#include "libkv/client/client.h"
#include "libraft/base/text.h"
#include "tools/common/cluster/connection.h"
#include "tools/common/cluster/contexts.h"
#include "tools/common/output/text.h"

namespace tools {
namespace {

/// The options that belong to one cluster. Time limits and formats do not.
constexpr auto kClusterOptionNames = std::to_array<std::string_view>(
    {"endpoints", "discovery-srv", "discovery-srv-name", "insecure-discovery", "insecure-transport", "cacert",
     "server-cert-allowed-uri", "insecure-skip-tls-verify", "cert", "key", "user", "password",
     "password-file", "auth-jwt-token"});

/// The command line, the variables with one prefix, or a context.
struct OptionSource {
  Settings values;

  [[nodiscard]] bool has(std::string_view name) const { return values.contains(name); }
  [[nodiscard]] Setting get(std::string_view name) const {
    return has(name) ? values.find(name)->second : Setting();
  }
  [[nodiscard]] bool has_address() const { return has("endpoints") || !get("discovery-srv").value.empty(); }
  [[nodiscard]] Setting address() const { return get(has("endpoints") ? "endpoints" : "discovery-srv"); }
  [[nodiscard]] bool has_login() const { return has("user") || !get("auth-jwt-token").value.empty(); }
  [[nodiscard]] bool has_password() const { return has("password") || has("password-file"); }
  /// Empty if the servers are found in DNS.
  [[nodiscard]] std::string endpoints() const {
    return has_address() ? get("endpoints").value : std::string(kServerOptions.front().default_value);
  }
  /// Whether the servers of `other` are among those of this source.
  [[nodiscard]] bool covers(const OptionSource& other) const {
    if (!other.endpoints().empty()) return lists_endpoints(endpoints(), other.endpoints());
    return get("discovery-srv").value == other.get("discovery-srv").value;
  }
  void drop(std::initializer_list<const char*> names) {
    for (const char* const name : names) values.erase(name);
  }
  void drop_login() { drop({"user", "password", "password-file", "auth-jwt-token"}); }
};

std::vector<std::string> describe_unread(const UnreadFiles& unread) {
  std::vector<std::string> problems = unread.existing;
  problems.insert(problems.end(), unread.hidden.begin(), unread.hidden.end());
  for (std::string& problem : problems) problem += "; its settings are not used";
  return problems;
}

/// Removes from each source what is not meant for the servers that the command goes to, and merges the rest.
class SourceChooser {
 public:
  SourceChooser(const ParsedOptions& typed, const Environment& environment, bool as_etcdctl)
      : environment_(environment),
        as_etcdctl_(as_etcdctl),
        is_context_empty_(typed.is_set("context") && typed.text("context").empty()),
        is_context_typed_(typed.is_set("context") && !is_context_empty_),
        named_(is_context_typed_ ? Setting{typed.text("context"), "--context"}
                                 : find_variable(environment, kClientPrefixes, "context")) {
    for (const std::string_view name : kClusterOptionNames) {
      if (typed.exists(name) && typed.is_set(name))
        typed_.values.emplace(name, Setting{typed.text(name), typed.origin(name)});
      for (std::size_t i = 0; i < kClientPrefixes.size(); ++i) {
        const auto found = find_variable(environment, std::span(kClientPrefixes).subspan(i, 1), name);
        if (!found) continue;
        (i == 0 || as_etcdctl ? kvctl_ : etcdctl_).values.emplace(name, *found);
        hidden_.insert(found->origin);
      }
    }
  }

  /// Call once.
  Outcome<ClientOptions> parse(const OptionTables& tables, std::vector<std::string> words,
                               const ParsedOptions& typed) {
    TRY_ASSIGN(std::vector<std::string> warnings, check_empty_values());
    TRY_ASSIGN(const SavedContext saved, find_context(named_ ? named_->value : "", environment_));
    std::vector<std::string> file_warnings = describe_unread(saved.unread);
    const bool has_address = is_context_typed_ ? typed_.has_address() : &target() != &context_;
    context_name_ = saved.name;
    for (const auto& [name, value] : saved.values)
      context_.values.emplace(name, Setting{value, context_text()});
    const bool is_in_context = is_context_typed_ && (!typed_.has_address() || context_.covers(typed_));
    const std::array offered = {kvctl_, etcdctl_, context_};
    TRY(is_context_typed_ ? keep_only_context() : keep_what_is_for(target()));
    const OptionSource* const login = keep_one_login();
    const OptionSource* const scope = login == &context_ ? login
                                      : login == &typed_ ? nullptr
                                                         : scope_of(*login);
    auto login_endpoints = scope == nullptr ? std::nullopt : std::optional(scope->endpoints());

    const OptionSource chosen = merge();
    has_withheld_login_ = typed_.has("endpoints") && !chosen.has_login() &&
                          std::ranges::any_of(offered, &OptionSource::has_login);
    if (chosen.has("endpoints"))
      TRY(kv::client::parse_endpoints(chosen.endpoints(), chosen.address().origin));
    for (const auto& [name, setting] : chosen.values) hidden_.erase(setting.origin);
    const Environment visible = [this](const std::string& name) {
      return hidden_.contains(name) ? std::nullopt : environment_(name);
    };
    TRY_ASSIGN(const ParsedOptions given, parse_options(tables, words, visible, kClientPrefixes));
    for (const auto& [name, setting] : chosen.values) {
      if (setting.origin == context_text() && !(is_context_typed_ ? typed : given).is_set(name))
        words.insert(words.begin(), std::string("--").append(name).append("=").append(setting.value));
    }
    TRY_ASSIGN(ParsedOptions parsed, parse_options(tables, words, visible, kClientPrefixes));
    // Only a timeout that the user has typed may limit a wait.
    if (context_.has("timeout") && !typed.is_set("timeout") && parsed.origin("timeout") == "--timeout")
      parsed.set("timeout", context_.get("timeout"));
    if (!context_.values.empty())
      file_warnings.insert(file_warnings.end(), saved.warnings.begin(), saved.warnings.end());
    return ClientOptions{std::move(parsed),
                         std::move(login_endpoints),
                         describe_unused(offered, chosen),
                         is_in_context ? std::optional(context_name_) : std::nullopt,
                         std::move(warnings),
                         std::move(file_warnings),
                         chosen.get(chosen.has("user") ? "user" : "auth-jwt-token").origin,
                         has_address || saved.unread.existing.empty() ? "" : saved.unread.existing.front()};
  }

  /// Whether parse() has left out a login, because it is meant for other servers than those of --endpoints.
  [[nodiscard]] bool has_withheld_login() const { return has_withheld_login_; }

 private:
  /// In the order of precedence.
  std::array<OptionSource*, 4> sources() { return {&typed_, &kvctl_, &etcdctl_, &context_}; }

  /// The source of the address.
  [[nodiscard]] const OptionSource& target() const {
    for (const OptionSource* source : {&typed_, &kvctl_, &etcdctl_}) {
      if (source->has_address()) return *source;
    }
    return context_;
  }

  /// The source of the address for which variables are meant. Null if the environment names no cluster.
  [[nodiscard]] const OptionSource* scope_of(const OptionSource& variables) const {
    if (as_etcdctl_) return nullptr;
    for (const OptionSource* source : {&variables, &kvctl_, &etcdctl_}) {
      if (source->has_address()) return source;
    }
    return named_ || (!variables.has_login() && context_.has_login()) ? &context_ : nullptr;
  }

  [[nodiscard]] std::string context_text() const { return "the context " + quote(context_name_); }

  /// Finds the empty values that would otherwise have chosen the cluster. On a machine with contexts, the
  /// command could then change another cluster than was meant, so they are refused. Elsewhere, the result
  /// names them, for the command to decide.
  [[nodiscard]] Outcome<std::vector<std::string>> check_empty_values() const {
    std::vector<std::string> empty;
    const auto check_option = [&](std::string_view name) {
      if (typed_.has(name) && typed_.get(name).value.empty()) empty.push_back(typed_.get(name).origin);
    };
    const auto check_variables = [&](std::initializer_list<const char*> names) {
      for (const char* const name : names) {
        if (environment_(name) == "") empty.emplace_back(name);
      }
    };
    if (is_context_empty_) empty.emplace_back("--context");
    if (!as_etcdctl_ && !typed_.has("endpoints")) {
      const OptionSource& address = is_context_typed_ && !typed_.has_address() ? context_ : target();
      check_option("discovery-srv");
      if (!named_ && &address != &typed_ && &address != &kvctl_)
        check_variables({"KVCTL_CONTEXT", "KVCTL_ENDPOINTS", "KVCTL_DISCOVERY_SRV"});
      if (!named_ && &address == &context_)
        check_variables({"ETCDCTL_CONTEXT", "ETCDCTL_ENDPOINTS", "ETCDCTL_DISCOVERY_SRV"});
      if (&address == &context_) check_variables({"KVCTL_CONFIG"});
      if (address.endpoints().empty()) check_option("discovery-srv-name");
      if (address.endpoints().empty() && !typed_.has("discovery-srv-name") &&
          !address.has("discovery-srv-name"))
        check_variables({"KVCTL_DISCOVERY_SRV_NAME", "ETCDCTL_DISCOVERY_SRV_NAME"});
    }
    if (empty.empty() || context_names(environment_).empty()) {
      for (std::string& name : empty) name += " is empty";
      return empty;
    }
    return refuse_usage(empty.front() +
                        " is empty, so it is not clear which cluster is meant; give it a value, or " +
                        (empty.front().starts_with('-') ? "leave it out" : "unset it"));
  }

  Outcome<void> keep_only_context() {
    if (!context_.has_address() && !typed_.has_address() && !context_.covers(target())) {
      return refuse(kExitConfig, context_text() + " has no endpoints, and --context does not use " +
                                     target().address().origin + "; add them to it, or use --endpoints");
    }
    // A password by itself takes the place of the prompt, so that it need not be in a file or an argument.
    const auto other = find_variable(environment_, kClientPrefixes, "context");
    const bool takes_password = (context_.has("user") || typed_.has("user")) &&
                                (!other || other->value == context_name_) && !kvctl_.has_address() &&
                                !etcdctl_.has_address() && !kvctl_.has_login() && !etcdctl_.has_login();
    for (OptionSource* variables : {&kvctl_, &etcdctl_})
      std::erase_if(variables->values,
                    [&](const auto& one) { return !takes_password || !one.first.starts_with("password"); });
    return {};
  }

  Outcome<void> keep_what_is_for(const OptionSource& address) {
    if (kvctl_.has_address() && etcdctl_.has_address() && !etcdctl_.covers(address)) etcdctl_ = {};
    const std::string their_context = environment_("ETCDCTL_CONTEXT").value_or("");
    if (!their_context.empty() && their_context != context_name_) etcdctl_.drop_login();
    // One domain can have several clusters.
    const auto service_in = [](std::initializer_list<const OptionSource*> list) {
      const auto* const found =
          std::ranges::find_if(list, [](const auto* one) { return one->has("discovery-srv-name"); });
      return found == list.end() ? std::string() : (*found)->get("discovery-srv-name").value;
    };
    for (OptionSource* variables : {&kvctl_, &etcdctl_}) {
      const OptionSource* const scope = scope_of(*variables);
      const bool is_for_typed_user = scope == &context_ && !named_ && typed_.has("user");
      if (scope == nullptr || is_for_typed_user) continue;
      const bool is_other_service =
          address.endpoints().empty() &&
          service_in({variables, scope}) != service_in({&typed_, &kvctl_, &etcdctl_});
      // Certificates stay: they disclose no secret, and the other members of a cluster need them too.
      if (is_other_service || !scope->covers(address)) variables->drop_login();
    }
    // etcdctl prefers DNS to endpoints.
    const bool may_discover = as_etcdctl_ && (typed_.has("discovery-srv") || kvctl_.has("discovery-srv"));
    if (&address == &context_ || (context_.covers(address) && !may_discover)) {
      TRY(check_identity(kvctl_));
      return check_identity(etcdctl_);
    }
    if (named_ && &address != &typed_ && context_.has_address() && !as_etcdctl_)
      return conflict(address.address().origin + " names other servers than " + context_text() + " in " +
                      named_->origin);
    if (context_.has_address()) context_ = {};
    context_.drop_login();
    return {};
  }

  /// Refuses variables that contradict the context, or that may have been set for another one.
  [[nodiscard]] Outcome<void> check_identity(const OptionSource& variables) const {
    if (as_etcdctl_ || (!named_ && &target() != &context_)) return {};
    const bool is_for_context =
        named_ ? variables.has_address() || named_->origin.starts_with("KVCTL_") == (&variables == &kvctl_)
               : context_name_ == "default";
    for (const std::string_view name : {"user", "auth-jwt-token", "cert", "insecure-skip-tls-verify"}) {
      const auto is_in = [name](const OptionSource& source) {
        return name == "user" || name == "auth-jwt-token" ? source.has_login() : source.has(name);
      };
      const Setting variable = variables.get(name);
      const std::string own = context_.get(name).value;
      const bool agrees = variable.value == own || (name == "user" && variable.value.starts_with(own + ':'));
      if (!variables.has(name) || agrees || is_in(typed_) || (is_for_context && !is_in(context_))) continue;
      return conflict(variable.origin + " is set, but the connection settings come from " + context_text());
    }
    return {};
  }

  [[nodiscard]] std::unexpected<Failure> conflict(const std::string& what) const {
    return refuse(kExitConfig, what + "; unset the variable, or use --context " + shell_word(context_name_) +
                                   " to ignore it. See CHOOSING A CLUSTER in kvctl(1)");
  }

  /// Keeps the first user or token, and only passwords that belong to it. Returns the source of the secret.
  const OptionSource* keep_one_login() {
    const auto all = sources();
    const auto first = std::ranges::find_if(all, &OptionSource::has_login);
    if (first == all.end()) return &typed_;
    const OptionSource* const owner = *first;
    if (as_etcdctl_ && owner != &context_) {
      context_.drop_login();
      return owner;
    }
    const std::string user = owner->get("user").value;
    const bool is_complete =
        user.empty() || owner->has_password() || (owner != &typed_ && user.contains(':'));
    for (OptionSource* source : all) {
      if (source == owner || source == &typed_) continue;
      if (is_complete || (source->has_login() && source->get("user").value != user)) source->drop_login();
      source->drop({"user", "auth-jwt-token"});
    }
    const auto secret = std::ranges::find_if(all, &OptionSource::has_password);
    return secret == all.end() ? owner : *secret;
  }

  OptionSource merge() {
    const OptionSource* const address = &target();
    OptionSource merged;
    for (OptionSource* source : sources()) {
      if (source != address && (!as_etcdctl_ || source == &context_))
        source->drop({"endpoints", "discovery-srv"});
      if (merged.has_password()) source->drop({"password", "password-file"});
      merged.values.insert(source->values.begin(), source->values.end());
    }
    return merged;
  }

  [[nodiscard]] std::string describe_unused(std::span<const OptionSource> offered,
                                            const OptionSource& chosen) const {
    std::set<std::string> origins;
    for (const OptionSource& source : offered) {
      for (const std::string_view name : {"user", "auth-jwt-token", "cert", "cacert"}) {
        const bool is_replaced = name.ends_with("cert") ? chosen.has(name) : chosen.has_login();
        if (source.has(name) && !is_replaced) origins.insert(source.get(name).origin);
      }
    }
    if (origins.empty()) return {};
    return (is_context_typed_ ? "; --context ignores "
                              : "; set for other endpoints, and therefore not used: ") +
           raft::joined(origins, ", ") + " (see CHOOSING A CLUSTER in kvctl(1))";
  }

  const Environment& environment_;
  const bool as_etcdctl_;
  const bool is_context_empty_;
  const bool is_context_typed_;
  const std::optional<Setting> named_;  // the context, unless it is the current one of the files
  std::string context_name_;
  OptionSource typed_;
  OptionSource kvctl_;
  OptionSource etcdctl_;
  OptionSource context_;
  std::set<std::string> hidden_;  // variables that are set, but not used
  bool has_withheld_login_ = false;
};

Outcome<kv::client::Settings> client_settings(const ParsedOptions& parsed, const AskSecret& ask_secret) {
  kv::client::Settings settings;
  TRY(read_connection(parsed, settings));
  TRY(read_credentials(parsed, "user", "password", ask_secret, settings));
  settings.token = parsed.text("auth-jwt-token");
  return settings;
}

Outcome<kv::client::Settings> settings_from(const std::vector<std::string>& words,
                                            const Environment& environment, const AskSecret& ask_secret) {
  static constexpr auto kOptions =
      concat(kServerOptions, kSecurityOptions,
             std::array{text_option("context", "NAME", ""), text_option("auth-jwt-token", "TOKEN", ""),
                        text_option("discovery-srv", "DOMAIN", ""),
                        OptionSpec{.name = "insecure-transport", .default_value = "true"}});
  TRY_ASSIGN(const ClientOptions parsed,
             parse_client_options({{}, kOptions}, words, environment, false, client_urls_of));
  for (const std::string& warning : parsed.context_warnings) std::cerr << "warning: " << warning << '\n';
  TRY_ASSIGN(kv::client::Settings settings, client_settings(parsed, ask_secret));
  set_advice(settings, parsed.origin("context") == "--context" ? kTlsContextNames : kTlsVariableNames);
  return settings;
}

/// Returns the options with the login that the command would have without --endpoints, if these are members
/// of that cluster. It is asked with its own settings alone, because those on the command line may be for
/// another.
std::optional<ClientOptions> as_members_of_usual_cluster(const OptionTables& tables,
                                                         const std::vector<std::string>& words,
                                                         const Environment& environment,
                                                         const std::string& endpoints,
                                                         const ListMembers& list_members) {
  auto items = read_command_line(words, tables).value();
  std::erase_if(items, [](const CommandLineItem& item) { return item.name == "endpoints"; });
  auto options = parse_client_options(tables, write_command_line(items), environment);
  std::erase_if(items,
                [](const auto& item) { return std::ranges::count(kClusterOptionNames, item.name) != 0; });
  const auto usual = parse_client_options(tables, write_command_line(items), environment);
  if (!options || !usual || !usual->text("discovery-srv").empty()) return std::nullopt;
  options->set("endpoints", {endpoints, "--endpoints"});
  // Nothing is prompted for here, so a login whose password has to be typed is not carried over.
  const auto cluster = client_settings(*usual, {});
  const auto target = client_settings(*options, {});
  if (!cluster || !target || !are_members(*target, *cluster, list_members)) return std::nullopt;
  options->login_endpoints = endpoints;
  options->unread_choice.clear();
  return std::move(*options);
}

/// As the client decides it for an endpoint without a scheme.
bool uses_tls(const kv::client::Endpoint& endpoint, const kv::rpc::ClientTlsOptions& tls) {
  return endpoint.tls.value_or(!tls.trusted_ca_file.empty() || !tls.cert_file.empty() || tls.skip_verify ||
                               !tls.allowed_uris.empty());
}

/// Whether the address leads to another server on each machine.
bool is_relative(const kv::client::Endpoint& one) {
  return one.host == "localhost" || one.host.starts_with("127.") || one.host == "::1" ||
         one.host == "0.0.0.0" || one.host == "::" || !one.unix_path.empty();
}

/// Spells the hosts alike.
std::vector<kv::client::Endpoint> comparable(std::vector<kv::client::Endpoint> endpoints) {
  for (auto& one : endpoints) one.host = one.host == "localhost" ? "127.0.0.1" : raft::lower_case(one.host);
  return endpoints;
}

std::vector<kv::client::Endpoint> comparable(const std::string& list) {
  return comparable(kv::client::parse_endpoints(list).value_or(std::vector<kv::client::Endpoint>()));
}

}  // namespace

std::vector<std::string> client_urls_of(const kv::client::Settings& cluster) {
  constexpr std::chrono::milliseconds kWaitMax{2000};
  kv::client::Settings settings = cluster;
  if (settings.timeout.count() == 0 || settings.timeout > kWaitMax) settings.timeout = kWaitMax;
  settings.waits_for_servers = false;
  const auto list = kv::client::Client(std::move(settings)).call(etcdserverpb::MemberListRequest());
  std::vector<std::string> urls;
  if (!list) return urls;
  for (const auto& member : list->members())
    urls.insert(urls.end(), member.clienturls().begin(), member.clienturls().end());
  return urls;
}

bool are_members(const kv::client::Settings& target, const kv::client::Settings& cluster,
                 const ListMembers& list_members) {
  const auto asked = comparable(cluster.endpoints);
  std::vector<kv::client::Endpoint> known = comparable(raft::joined(list_members(cluster), ","));
  // Addresses such as localhost only count if the cluster runs on this machine, and not behind a tunnel.
  const bool is_local = std::ranges::all_of(asked, [&known](const auto& one) {
    return is_relative(one) && std::ranges::any_of(known, std::bind_front(same_address, one));
  });
  if (!is_local) std::erase_if(known, is_relative);
  known.insert(known.end(), asked.begin(), asked.end());
  const bool needs_tls =
      std::ranges::any_of(asked, [&](const auto& one) { return uses_tls(one, cluster.tls); });
  return std::ranges::all_of(comparable(target.endpoints), [&](const auto& one) {
    return std::ranges::any_of(known, [&](const auto& member) {
      return same_address(one, member) &&
             (uses_tls(one, target.tls) || !(needs_tls || member.tls.value_or(false)));
    });
  });
}

Outcome<ClientOptions> parse_client_options(const OptionTables& tables, const std::vector<std::string>& words,
                                            const Environment& environment, bool as_etcdctl,
                                            const ListMembers& list_members) {
  TRY_ASSIGN(const ParsedOptions typed, parse_options(tables, words));
  SourceChooser chooser(typed, environment, as_etcdctl);
  TRY_ASSIGN(ClientOptions options, chooser.parse(tables, words, typed));
  if (!list_members || !chooser.has_withheld_login()) return options;
  return as_members_of_usual_cluster(tables, words, environment, typed.text("endpoints"), list_members)
      .value_or(std::move(options));
}

Outcome<void> export_context(const ClientOptions& options) {
  if (!options.typed_context) return {};
  for (const std::string_view name : kClusterOptionNames) {
    const auto variable = find_variable(process_environment, std::span(kClientPrefixes).first(1), name);
    if (variable && options.origin(name) != variable->origin) ::unsetenv(variable->origin.c_str());
  }
  if (::setenv("KVCTL_CONTEXT", options.typed_context->c_str(), 1) != 0)
    return refuse(kExitOs, "out of memory");
  return {};
}

Outcome<kv::client::Settings> settings_for_member(const std::string& url,
                                                  const std::optional<std::string>& context,
                                                  const Environment& environment, const AskSecret& ask_secret,
                                                  std::vector<std::string> words) {
  words.insert(words.end(), {"--endpoints", url});
  if (context) {
    TRY_ASSIGN(SavedContext saved, find_context(*context, environment));
    saved.values.try_emplace("endpoints", kServerOptions.front().default_value);
    if (context->empty() || lists_endpoints(saved.values["endpoints"], url))
      words.push_back("--context=" + *context);
  }
  return settings_from(words, environment, ask_secret);
}

Outcome<kv::client::Settings> settings_of_context(const std::string& name, const Environment& environment,
                                                  const AskSecret& ask_secret,
                                                  std::vector<std::string> words) {
  if (name.empty()) return refuse_usage("the name of the context is empty");
  const Environment without_password = [&environment](const std::string& variable) {
    return variable.contains("_PASSWORD") ? std::nullopt : environment(variable);
  };
  words.insert(words.end(), {"--context", name});
  return settings_from(words, without_password, ask_secret);
}

bool same_address(const kv::client::Endpoint& a, const kv::client::Endpoint& b) {
  return a.host == b.host && a.port == b.port && a.unix_path == b.unix_path;
}

bool lists_endpoints(const std::string& known, const std::string& wanted) {
  const auto listed = comparable(known);
  const auto asked = comparable(wanted);
  return !asked.empty() && std::ranges::all_of(asked, [&listed](const auto& one) {
    return std::ranges::any_of(listed, [&one](const auto& other) {
      return same_address(one, other) && (one.tls.value_or(true) || !other.tls.value_or(false));
    });
  });
}

}  // namespace tools

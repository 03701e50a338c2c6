// Chooses the address of a cluster and the identity of its client among the command line, the environment and
// the contexts. CHOOSING A CLUSTER in kvctl(1) has the rules.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "libkv/client/settings.h"
#include "tools/common/cli/options.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/cli/password.h"

namespace tools {

/// A command line, completed from the environment and a context.
struct ClientOptions : ParsedOptions {
  /// The endpoints for which the password or the token is meant. Nothing: any that the command line names.
  std::optional<std::string> login_endpoints;
  /// Names the credentials that were not used. To be appended to the message if the client does not get in.
  std::string unused;
  /// The name in --context, unless the command line also has servers that this context does not list.
  std::optional<std::string> typed_context;
  std::vector<std::string> warnings;
  std::vector<std::string> context_warnings;  ///< about unread files, and the lines of a used context
  std::string user_origin;                    ///< the option, variable or context with the user or the token
  /// Says which file cannot be read, if it may name another cluster than the next file or the default does.
  std::string unread_choice;
};

/// Returns the client URLs of all members of a cluster; none if it does not tell them.
using ListMembers = std::function<std::vector<std::string>(const kv::client::Settings& cluster)>;

/// The ListMembers that asks the cluster. It waits for 2 seconds at most.
std::vector<std::string> client_urls_of(const kv::client::Settings& cluster);

/// Whether the login of `cluster` may go to all endpoints of `target`: `cluster` has each among its endpoints
/// or its members, and `target` uses TLS for it unless neither the member's URL nor `cluster` does.
bool are_members(const kv::client::Settings& target, const kv::client::Settings& cluster,
                 const ListMembers& list_members);

/// Makes `options.typed_context` the context of child processes: sets KVCTL_CONTEXT, and removes the KVCTL_
/// variables that --context has overridden. Those of etcdctl stay. Call it before any thread is started.
Outcome<void> export_context(const ClientOptions& options);

/// `tables` must have kServerOptions, kSecurityOptions and --context. With `as_etcdctl`, the variables apply
/// to any endpoints, and empty ones count as not set. `list_members` is called if a login is meant for other
/// endpoints than --endpoints; it is used after all if these are members of its cluster.
Outcome<ClientOptions> parse_client_options(const OptionTables& tables, const std::vector<std::string>& words,
                                            const Environment& environment, bool as_etcdctl = false,
                                            const ListMembers& list_members = {});

/// Returns the settings for the member at `url`. The context, which is the current one by default, is only
/// used if it lists the member. `words` are further options of kvctl, here and in the next function.
Outcome<kv::client::Settings> settings_for_member(const std::string& url,
                                                  const std::optional<std::string>& context,
                                                  const Environment& environment, const AskSecret& ask_secret,
                                                  std::vector<std::string> words = {});

/// Returns the settings in a context, without any credentials from the environment: those may be meant for
/// another cluster that the command uses.
Outcome<kv::client::Settings> settings_of_context(const std::string& name, const Environment& environment,
                                                  const AskSecret& ask_secret,
                                                  std::vector<std::string> words = {});

bool same_address(const kv::client::Endpoint& a, const kv::client::Endpoint& b);

/// Whether both are valid lists of endpoints, and `known` has all of `wanted`. An https URL does not stand
/// for the same one with http.
bool lists_endpoints(const std::string& known, const std::string& wanted);

}  // namespace tools

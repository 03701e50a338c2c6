// cert create: certificates and configuration files for the members of a cluster that uses TLS.
#include <arpa/inet.h>
#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <set>

#include "libraft/base/descriptor.h"
#include "libraft/base/durable_file.h"
#include "libraft/base/file_text.h"
#include "libraft/base/text.h"
#include "libraft/socket/new_certificate.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/cluster/url.h"
#include "tools/common/output/setting_text.h"
#include "tools/common/output/text.h"
#include "tools/common/output/timestamp.h"
#include "tools/kvctl/auth/certificate_check.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {
namespace {

namespace fs = std::filesystem;

constexpr std::array kCreateOptions = {
    text_option("initial-cluster", "LIST", "the members and their peer URLs, as for kvd"),
    text_option("client", "NAME,...", "also create certificates for the users with these names"),
    text_option("load-balancer", "HOST,...", "further host names or IP addresses for all members"),
    text_option("output-dir", "DIR", "directory for the files", "certs"),
    measured_option("days", Measure::kDays, "validity of the certificates", "3650"),
};
constexpr std::int64_t kDaysMax = 36500;
/// A new CA outlives its first certificates by this time, so that it can sign their renewals.
constexpr std::chrono::days kCaReserve{7300};
constexpr std::string_view kUsersSetting = "client-cert-auth = true";
constexpr std::string_view kClient = "client";
/// The file that keeps --load-balancer for renewals and new members.
constexpr std::string_view kBalancerFile = ".load-balancer";
/// Where the members expect their files.
constexpr std::string_view kInstalled = "/etc/kvd/";
/// Prints the settings on a machine that are not those of the package, and succeeds if there are none.
constexpr std::string_view kHasNoOwnSettings =
    R"(! grep -svE "^ *(#|$)|= (default|/var/lib/kvd|http://127.0.0.1:23(79|80))$" /etc/kvd/kvd.conf)";
/// The member must not have this setting when it has lost its disk.
constexpr std::string_view kForFirstStart =
    R"(trap "sed -i /^initial-cluster-state/d /etc/kvd/kvd.conf" EXIT; )"
    "echo initial-cluster-state = new >>/etc/kvd/kvd.conf; ";
constexpr std::string_view kAboutOwnSettings =
    "If a command prints settings, that machine has its own kvd.conf, which is not replaced. Put the\n"
    "settings that it needs, above all data-dir, into its new kvd.conf here. Then move the old file away,\n"
    "and repeat the commands for that machine.\n";

/// Creates a file that only its owner can read. Never replaces one.
Outcome<void> create_file(const fs::path& path, std::string_view text) {
  raft::Descriptor file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!file) return refuse_errno(kExitCantCreate, path);
  return raft::write_all(*file, text) && file.close() ? Outcome<void>() : refuse_errno(kExitIo, path);
}

Outcome<std::string> read_text_file(const fs::path& path) {
  std::ifstream file(path, std::ios::binary);
  const std::string bytes{std::istreambuf_iterator<char>(file), {}};
  if (!file || bytes.empty()) return refuse(kExitNoInput, path.string() + ": cannot be read");
  const auto text = raft::text_of_file(bytes);
  if (!text) return refuse(kExitData, path.string() + " " + text.error().text());
  return *text;
}

std::string date_text(std::chrono::sys_seconds time) {
  const std::chrono::milliseconds since_1970 = time.time_since_epoch();
  return format_timestamp(static_cast<std::uint64_t>(since_1970.count())).substr(0, sizeof("YYYY-MM-DD") - 1);
}

/// Returns the CA in `directory`. If there is none, returns a new one, which is not saved yet.
Outcome<raft::NewCertificate> open_authority(const fs::path& directory, std::chrono::days validity) {
  if (std::error_code error; !fs::exists(directory / "ca.crt", error)) {
    return outcome_of(raft::create_certificate(
        {.common_name = "certificate authority", .hosts = {}, .is_authority = true}, validity + kCaReserve));
  }
  raft::NewCertificate existing;
  TRY_ASSIGN(existing.certificate, read_text_file(directory / "ca.crt"));
  TRY_ASSIGN(existing.key, read_text_file(directory / "ca.key"));
  return existing;
}

/// Returns for how many whole days the CA in `directory` is still valid. Fails if there are none.
Outcome<std::chrono::days> days_left(const raft::NewCertificate& authority, const fs::path& directory) {
  const std::string path = directory / "ca.crt";
  const auto expiry = expiry_of(authority.certificate);
  if (!expiry) return refuse(kExitData, path + ": is not a certificate");
  const auto now = std::chrono::floor<std::chrono::seconds>(std::chrono::system_clock::now());
  const auto left = std::chrono::floor<std::chrono::days>(*expiry - now);
  if (left.count() > 0) return left;
  return refuse(kExitCantCreate, "the CA " + path + (*expiry < now ? " expired on " : " expires on ") +
                                     date_text(*expiry) +
                                     "; create a new one with another --output-dir, and install its .crt and "
                                     ".key files on all members and clients. Nothing was written");
}

/// A directory with a certificate that the authority has signed, its key, and configuration files.
struct Identity {
  fs::path directory;
  std::string stem;  ///< of the names of the certificate and the key
  raft::CertificateSubject subject;
  std::string server_settings;  ///< empty: none
  raft::NewCertificate files;
  bool is_new = false;
};

/// Reads the certificate and the key, or creates them in memory. Fails unless they work.
Outcome<void> prepare_identity(Identity& identity, std::chrono::days validity,
                               const raft::NewCertificate& authority) {
  std::error_code error;
  identity.is_new = !fs::exists(identity.directory, error);
  const auto read = [&](const std::string& name) {
    return read_text_file(identity.directory / name).value_or("");
  };
  if (identity.is_new) {
    TRY_ASSIGN(identity.files, raft::create_certificate(identity.subject, validity, &authority));
  } else {
    identity.files = {.certificate = read(identity.stem + ".crt"), .key = read(identity.stem + ".key")};
  }
  const bool is_foreign =
      !identity.is_new && !identity.files.key.empty() && read("ca.crt") != authority.certificate;
  const std::string problem =
      is_foreign ? "belongs to another CA"
                 : find_certificate_problem(identity.files, identity.subject, authority.certificate);
  if (problem.empty()) return {};
  return refuse(kExitCantCreate, identity.directory.string() + " " + problem +
                                     (identity.is_new ? "; check ca.crt and the clock"
                                                      : "; to replace it, move the directory away") +
                                     ". Nothing was written");
}

Outcome<void> save_identity(const Identity& identity, const std::string& endpoints,
                            const raft::NewCertificate& authority) {
  const fs::path& directory = identity.directory;
  const std::string& stem = identity.stem;
  std::error_code error;
  fs::create_directory(directory, error);
  if (error) return refuse(kExitCantCreate, directory.string() + ": " + error.message());
  TRY(create_file(directory / "ca.crt", authority.certificate));
  if (!identity.server_settings.empty()) TRY(create_file(directory / "kvd.conf", identity.server_settings));
  TRY(create_file(directory / "kvctl.conf", "endpoints = " + endpoints + "\ncacert = ca.crt\ncert = " + stem +
                                                ".crt\nkey = " + stem + ".key\n"));
  TRY(create_file(directory / (stem + ".crt"), identity.files.certificate));
  return create_file(directory / (stem + ".key"), identity.files.key);
}

struct CertifiedMember {
  std::string name;
  std::vector<Url> peer_urls;

  [[nodiscard]] std::vector<std::string> hosts() const {
    std::vector<std::string> hosts;
    for (const Url& url : peer_urls) hosts.push_back(url.host);
    return hosts;
  }
  [[nodiscard]] Url client_url() const {
    Url url = peer_urls.front();
    url.port = 2379;
    return url;
  }
};

/// A member listens at its addresses. A host name may have others on the machine itself.
std::vector<std::string> listen_urls(std::vector<Url> urls) {
  for (Url& url : urls) {
    if (!url.is_address()) url.host = "0.0.0.0";
  }
  return texts(urls);
}

std::string configuration(const CertifiedMember& member, const std::string& initial_cluster, bool joins) {
  const std::string installed(kInstalled);
  std::string text = "name = " + setting_text(member.name) + "\ndata-dir = /var/lib/kvd\n" +
                     "listen-client-urls = " + comma_list(listen_urls({member.client_url()})) +
                     "\nadvertise-client-urls = " + member.client_url().text() +
                     "\nlisten-peer-urls = " + comma_list(listen_urls(member.peer_urls)) +
                     "\ninitial-advertise-peer-urls = " + comma_list(texts(member.peer_urls)) +
                     "\ninitial-cluster = " + setting_text(initial_cluster) + "\n" +
                     (joins ? "initial-cluster-state = existing\n" : "");
  for (const std::string prefix : {"", "peer-"}) {
    text += "\n" + prefix + "cert-file = " + installed + "member.crt\n" + prefix + "key-file = " + installed +
            "member.key\n" + prefix + "trusted-ca-file = " + installed + "ca.crt\n";
    if (prefix.empty()) text.append(kUsersSetting).append("\n");
  }
  return text;
}

/// Whether `host` is written like an IP address, but is none. The last label of a DNS name is never a number.
bool is_invalid_address(const std::string& host) {
  const bool is_v6 = host.contains(':');
  if (!is_v6 && host.find_first_not_of("0123456789", host.rfind('.') + 1) != std::string::npos) return false;
  in6_addr address{};
  return ::inet_pton(is_v6 ? AF_INET6 : AF_INET, host.c_str(), &address) != 1;
}

Outcome<std::vector<CertifiedMember>> read_members(const std::string& list) {
  if (list.empty()) return std::vector<CertifiedMember>();
  const auto cluster = parse_initial_cluster(list);
  if (!cluster) return refuse_usage("--initial-cluster: " + cluster.error().text());
  std::vector<CertifiedMember> members;
  for (const auto& [name, urls] : *cluster) {
    // The name is also that of a directory.
    if (name.empty() || name.starts_with('.') || name.find('/') != std::string::npos || name == kClient ||
        name == "ca.crt" || name == "ca.key") {
      return refuse_usage("--initial-cluster: \"" + name +
                          "\" cannot be the name of a directory for a member");
    }
    CertifiedMember& member = members.emplace_back(name);
    for (const std::string& text : urls) {
      const Url url = *parse_url(text);
      if (!url.has_tls()) return refuse_usage("--initial-cluster: " + text + " must begin with https://");
      if (url.host.find_first_not_of("0123456789.") == std::string::npos && is_invalid_address(url.host))
        return refuse_usage("--initial-cluster: " + url.host + " is not an IP address");
      member.peer_urls.push_back(url);
    }
  }
  return members;
}

/// Returns the members that the configuration files in `directory` list, by name.
std::map<std::string, CertifiedMember> known_members(const fs::path& directory) {
  constexpr std::string_view kSetting = "initial-cluster = ";
  std::map<std::string, CertifiedMember> known;
  std::error_code error;
  for (const auto& entry : fs::directory_iterator(directory, error)) {
    const std::string text = read_text_file(entry.path() / "kvd.conf").value_or("");
    for (std::string_view line : raft::split_list(text, '\n')) {
      if (!line.starts_with(kSetting)) continue;
      line.remove_prefix(kSetting.size());
      const std::string bare(line);
      for (const auto& member :
           read_members(unquote(line).value_or(bare)).value_or(std::vector<CertifiedMember>())) {
        if (!known.contains(member.name) || member.name == entry.path().filename())
          known[member.name] = member;
      }
    }
  }
  return known;
}

std::string initial_cluster_of(const std::vector<CertifiedMember>& members) {
  return raft::joined(members, ",", [](const CertifiedMember& member) {
    return raft::joined(member.peer_urls, ",",
                        [&](const Url& url) { return member.name + "=" + url.text(); });
  });
}

/// Whether the commands for a machine copy kvd.conf and kvctl.conf. They never replace a kvd.conf that was
/// changed there.
enum class CopySettings : std::uint8_t { kAlways, kToNewMachine, kNever };

/// Returns the commands that install the files of a member. `add` is the one that adds it to its cluster, if
/// any. It runs only if the settings are copied. `is_alone`: the member creates a cluster by itself.
std::string setup_commands(const Identity& identity, CopySettings settings, const std::string& add,
                           bool is_alone) {
  const std::string& host = identity.subject.hosts.front();
  const std::string installed(kInstalled);
  const std::string from = shell_word(identity.directory.string());
  const std::string to =
      shell_word((host.contains(':') ? "root@[" + host + "]" : "root@" + host) + ':') + installed;
  const std::string ssh = "ssh " + shell_word("root@" + host);
  const std::string chown = "chown kvd: " + installed + "*";
  const std::string start = ssh + " '" + std::string(is_alone ? kForFirstStart : "") + chown +
                            (identity.server_settings.empty() ? "'" : " && systemctl enable --now kvd'");
  if (settings == CopySettings::kAlways) {
    return "  if " + ssh + " '" + std::string(kHasNoOwnSettings) + "'; then\n" +
           (add.empty() ? "" : "  " + add + "\n") + "  scp " + from + "/* " + to + "\n  " + start +
           "\n  else false; fi\n";
  }
  std::string commands =
      "  scp " + from + "/*.crt " + from + "/*.key " + to + "\n  " + ssh + " '" + chown + "'\n";
  if (settings == CopySettings::kNever) return commands;
  // Exit code 1 means that the machine is set up already. If ssh itself fails, so must the line.
  return commands + "  if " + ssh + " '! grep -qs member.crt " + installed + "kvd.conf && { " +
         std::string(kHasNoOwnSettings) + " || exit 2; }'; then " + (add.empty() ? "" : add + " && ") +
         "scp " + from + "/*.conf " + to + " && " + start + "; else test $? = 1; fi\n";
}

void print_client_steps(std::ostream& out, const fs::path& directory, const std::string& endpoints) {
  const std::string client = shell_word((directory / kClient).string() + "/");
  out << "\nTo use the cluster:\n  export KVCTL_ENDPOINTS=" << shell_word(endpoints)
      << "\n  export KVCTL_CACERT=" << client << "ca.crt KVCTL_CERT=" << client
      << "client.crt KVCTL_KEY=" << client << "client.key\n  kvctl endpoint health\n\n"
      << "To save these settings, copy " << client
      << "* to ~/.config/kvd. On the members, root has them already.\n"
      << "Keep " << printable(directory.string())
      << "/ca.key secret: whoever has it can create certificates for this cluster.\n";
}

/// Returns the directories of members in `directory`.
std::vector<fs::path> member_directories(const fs::path& directory) {
  std::vector<fs::path> found;
  std::error_code error;
  for (const auto& entry : fs::directory_iterator(directory, error)) {
    if (fs::exists(entry.path() / "member.crt", error)) found.push_back(entry.path());
  }
  return found;
}

Outcome<std::set<std::string>> read_users(const std::string& list,
                                          const std::vector<CertifiedMember>& cluster) {
  std::set<std::string> users;
  if (list.empty()) return users;
  for (const std::string_view user : raft::split_list(list, ',')) {
    if (user.empty() || user.size() > 64 || user.contains('/'))
      return refuse_usage("--client: a name must have from 1 to 64 bytes, and no slash");
    if (std::ranges::count(cluster, "client-" + std::string(user), &CertifiedMember::name) > 0)
      return refuse_usage("--client: the directory for " + quote(user) + " is that of a member");
    users.emplace(user);
  }
  return users;
}

bool is_host(const std::string& host) {
  if (is_invalid_address(host)) return false;
  const auto is_label = [](std::string_view label) {
    return !label.empty() && !label.starts_with('-') && !label.ends_with('-') &&
           label.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-_") == std::string_view::npos;
  };
  const std::string name = host.starts_with("*.") ? host.substr(2) : host;
  return host.contains(':') || std::ranges::all_of(raft::split_list(name, '.'), is_label);
}

/// Returns the hosts of --load-balancer, and those that earlier calls have saved in `directory`.
Outcome<std::set<std::string>> read_balancers(const ParsedOptions& options, const fs::path& directory) {
  std::set<std::string> hosts;
  const std::string saved = read_text_file(directory / kBalancerFile).value_or("");
  for (const std::string_view host : raft::split_list(saved, '\n')) {
    if (!host.empty()) hosts.emplace(host);
  }
  if (!options.is_set("load-balancer")) return hosts;
  const std::string list = raft::lower_case(options.text("load-balancer"));
  if (list.empty()) return refuse_usage("--load-balancer must not be empty");
  for (const std::string_view host : raft::split_list(list, ',')) {
    if (!is_host(*hosts.emplace(host).first))
      return refuse_usage("--load-balancer: " + quote(host) +
                          " must be a host name or an IP address, without scheme and port");
  }
  return hosts;
}

/// `ending` follows each command that changes the cluster.
void print_user_steps(std::ostream& out, const fs::path& directory, const std::set<std::string>& users,
                      const std::string& ending) {
  const auto names_users = [](const fs::path& member) {
    return read_text_file(member / "kvd.conf").value_or("").contains(std::string("\n").append(kUsersSetting));
  };
  if (const auto members = member_directories(directory); !std::ranges::all_of(members, names_users)) {
    out << "\nCertificates only log in if " << kInstalled
        << "kvd.conf has this line. Where it is missing, add it and restart the member:\n  " << kUsersSetting
        << '\n';
  }
  out << "\nTo add the users, run:\n";
  for (const std::string& user : users)
    out << "  kvctl user add " << shell_word(user) << " --no-password" << ending;
  if (users.contains("root")) out << "  kvctl user grant-role root root" << ending;
  out << "After kvctl auth enable, a certificate has only the roles of the user with its name. To log in:\n";
  for (const std::string& user : users)
    out << "  KVCTL_CONFIG=" << shell_word((directory / ("client-" + user) / "kvctl.conf").string())
        << " kvctl --context default user get " << shell_word(user) << '\n';
}

/// Says until when the certificates work. `validity` is that of the new ones.
void report_validity(const Context& context, const std::vector<Identity>& identities,
                     std::chrono::days validity, const raft::NewCertificate& authority) {
  const auto end_of = [&](const Identity& identity) {
    return date_text(std::min(*expiry_of(identity.files.certificate), *expiry_of(authority.certificate)));
  };
  for (const Identity& identity : identities) {
    if (!identity.is_new && context.options.is_set("days"))
      context.notify(printable(identity.directory.string()) + " was not renewed, and expires on " +
                     end_of(identity));
  }
  const auto created = std::ranges::find_if(identities, &Identity::is_new);
  if (created == identities.end()) return;
  if (validity.count() == context.options.number("days"))
    return context.notify("the new certificates expire on " + end_of(*created));
  context.io.err << "warning: the new certificates are valid for only " << validity.count()
                 << (validity.count() == 1 ? " day" : " days") << ", until " << end_of(*created)
                 << ", because the CA in ca.crt expires then\n";
}

void warn_of_shared_ports(std::ostream& err, const std::vector<CertifiedMember>& members) {
  std::set<std::string> taken;
  for (const CertifiedMember& member : members) {
    for (const Url& url : member.peer_urls) taken.insert(url.text());
  }
  for (const CertifiedMember& member : members) {
    if (taken.insert(member.client_url().text()).second) continue;
    err << "warning: " << member.client_url().text() << " is used twice; give " << quote(member.name)
        << " another client port in its kvd.conf, and in each kvctl.conf\n";
  }
}

Outcome<ExitCode> run_create(Context& context) {
  const std::string list = context.options.text("initial-cluster");
  TRY_ASSIGN(const std::vector<CertifiedMember> members, read_members(list));
  const std::int64_t days = context.options.number("days");
  if (days < 1 || days > kDaysMax)
    return refuse_usage("--days: must be from 1 to " + std::to_string(kDaysMax));
  if (context.options.text("output-dir").empty()) return refuse_usage("--output-dir must not be empty");
  std::error_code error;
  const fs::path directory =
      (fs::absolute(context.options.text("output-dir"), error) / "").lexically_normal().parent_path();
  if (error) return refuse_usage("--output-dir: " + error.message());
  const bool is_new_ca = !fs::exists(directory / "ca.crt", error);
  const auto known = known_members(directory);
  // With a CA of the user's, or if all members are renewed at once, there is no other member to join.
  const bool is_new_cluster = is_new_ca || (members.size() > 1 && member_directories(directory).empty());
  // With an existing CA and no kvd.conf, the directory does not show whether a member is new or is renewed,
  // and a new kvd.conf would cost a running member its settings, perhaps its data-dir. So the commands then
  // ask each machine whether its kvd.conf already uses such a certificate.
  const bool asks_machines = !is_new_ca && known.empty();
  if (members.empty() && (known.empty() || !context.options.is_set("client")))
    return refuse_usage(
        "--initial-cluster is missing: list the members, for example n1=https://10.0.0.1:2380");
  std::vector<CertifiedMember> cluster = members;
  for (const auto& [name, member] : known) {
    if (std::ranges::count(members, name, &CertifiedMember::name) == 0) cluster.push_back(member);
  }

  TRY_ASSIGN(const auto balancers, read_balancers(context.options, directory));
  const bool sets_balancers = context.options.is_set("load-balancer");
  std::vector<Identity> identities;
  const std::uint64_t id = context.settings.expected_cluster;
  const std::string guard = id == 0 ? "" : " --expect-cluster=" + id_text(id);
  std::string steps;
  for (const CertifiedMember& member : members) {
    Identity& identity = identities.emplace_back(
        directory / member.name, "member",
        raft::CertificateSubject{.common_name = member.name, .hosts = member.hosts()});
    const bool is_kept = fs::exists(identity.directory, error);
    if (sets_balancers || !is_kept) std::ranges::copy(balancers, std::back_inserter(identity.subject.hosts));
    if (is_kept) continue;
    const std::string urls = comma_list(texts(member.peer_urls));
    const bool is_renewal =
        known.contains(member.name) && known.at(member.name).peer_urls == member.peer_urls;
    std::string add;
    if (is_new_cluster) {
      identity.server_settings = configuration(member, list, false);
    } else if (!is_renewal && cluster.size() > 1) {
      identity.server_settings = configuration(member, initial_cluster_of(cluster), true);
      add = "kvctl member add " + shell_word(member.name) + " --peer-urls " + shell_word(urls) + guard;
    }
    const CopySettings if_new = asks_machines ? CopySettings::kToNewMachine : CopySettings::kAlways;
    steps += setup_commands(identity, is_renewal ? CopySettings::kNever : if_new, add,
                            is_new_cluster && members.size() == 1);
  }
  identities.emplace_back(directory / kClient, "client",
                          raft::CertificateSubject{.common_name = "client", .hosts = {}});
  TRY_ASSIGN(const auto users, read_users(context.options.text("client"), cluster));
  std::set<std::string> new_users;
  for (const std::string& user : users) {
    identities.emplace_back(directory / ("client-" + user), "client",
                            raft::CertificateSubject{.common_name = user, .hosts = {}});
    if (!fs::exists(identities.back().directory, error)) new_users.insert(user);
  }
  TRY_ASSIGN(const raft::NewCertificate authority, open_authority(directory, std::chrono::days(days)));
  TRY_ASSIGN(const std::chrono::days left, days_left(authority, directory));
  const std::chrono::days validity = std::min(std::chrono::days(days), left);
  for (Identity& identity : identities) TRY(prepare_identity(identity, validity, authority));

  fs::create_directories(directory, error);
  if (error) return refuse(kExitCantCreate, directory.string() + ": " + error.message());
  if (is_new_ca) {
    TRY(create_file(directory / "ca.key", authority.key));
    TRY(create_file(directory / "ca.crt", authority.certificate));
  }
  if (sets_balancers) {
    fs::remove(directory / kBalancerFile, error);
    TRY(create_file(directory / kBalancerFile, raft::joined(balancers, "\n") + "\n"));
  }
  const std::string endpoints =
      raft::joined(cluster, ",", [](const auto& member) { return member.client_url().text(); });
  for (const Identity& identity : identities) {
    if (identity.is_new) TRY(save_identity(identity, endpoints, authority));
    context.notify((identity.is_new ? "created " : "kept ") + printable(identity.directory.string()));
  }
  report_validity(context, identities, validity, authority);
  if (!steps.empty()) warn_of_shared_ports(context.io.err, cluster);
  const bool adds_members = steps.contains(" kvctl member add ");
  if (id == 0 && !is_new_cluster && (adds_members || !new_users.empty())) {
    context.notify(
        "note: the following commands change the cluster that kvctl is set up for, so check that it is this "
        "one, or add "
        "--expect-cluster");
  }
  if (!steps.empty()) context.io.out << "To set up the machines, run:\n" << steps;
  if (steps.contains(kHasNoOwnSettings)) context.io.out << kAboutOwnSettings;
  if (adds_members)
    context.io.out
        << "If a new member takes the place of another, use member replace instead of member add.\n";
  if (is_new_cluster) print_client_steps(context.io.out, directory, endpoints);
  if (!new_users.empty()) print_user_steps(context.io.out, directory, new_users, guard + "\n");
  return kExitOk;
}

}  // namespace

extern const CommandList kCertCreateCommand = {
    Command(run_create, kTextFormat,
            {.name = "cert create",
             .summary = "Create certificates for the members and the clients of a cluster",
             .details = "Creates a CA, and for each member a directory with its certificate, its key\n"
                        "and a configuration file for kvd. The directory client is for kvctl. Prints the\n"
                        "commands that set up the machines.\n"
                        "\n"
                        "If DIR has a CA already, only what is missing is created: for members that\n"
                        "join, for users, or for a member whose directory was moved away to renew it.\n"
                        "The hosts of --load-balancer add up over all calls. To drop one from new\n"
                        "certificates, delete its line in DIR/.load-balancer.",
             .options = kCreateOptions,
             .examples = "kvctl cert create \\\n"
                         "  --initial-cluster n1=https://10.0.0.1:2380,n2=https://10.0.0.2:2380",
             .offline = true})};

}  // namespace tools::kvctl

// cert create: certificates and configuration files for the members of a cluster that uses TLS.
#include <fcntl.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <memory>

#include "libraft/base/durable_file.h"
#include "libraft/base/text.h"
#include "libraft/socket/new_certificate.h"
#include "tools/common/cli/outcome.h"
#include "tools/common/cluster/url.h"
#include "tools/common/output/text.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {
namespace {

namespace fs = std::filesystem;

constexpr std::array kCreateOptions = {
    text_option("initial-cluster", "LIST", "the members and their peer URLs, as for kvd"),
    text_option("client", "LIST", "also create certificates for the users with these names"),
    text_option("output-dir", "DIR", "directory for the files", "certs"),
    count_option("days", "N", "validity of the certificates", "3650"),
};
constexpr std::int64_t kDaysMax = 36500;
constexpr std::string_view kClient = "client";
/// Where the members expect their files.
constexpr std::string_view kInstalled = "/etc/kvd/";

/// Creates a file that only its owner can read. Never replaces one.
Outcome<void> create_file(const fs::path& path, std::string_view text) {
  const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd < 0) return refuse_errno(kExitCantCreate, path);
  const bool is_written = raft::write_all(fd, text);
  return ::close(fd) == 0 && is_written ? Outcome<void>() : refuse_errno(kExitIo, path);
}

Outcome<std::string> read_pem_file(const fs::path& path) {
  std::ifstream file(path, std::ios::binary);
  std::string text{std::istreambuf_iterator<char>(file), {}};
  if (!file || text.empty()) return refuse(kExitNoInput, path.string() + ": cannot be read");
  return text;
}

/// Returns the authority in `directory`. Creates it if there is none.
Outcome<raft::NewCertificate> open_authority(const fs::path& directory, std::chrono::days validity) {
  const fs::path certificate = directory / "ca.crt";
  const fs::path key = directory / "ca.key";
  std::error_code error;
  if (fs::exists(certificate, error)) {
    raft::NewCertificate existing;
    TRY_ASSIGN(existing.certificate, read_pem_file(certificate));
    TRY_ASSIGN(existing.key, read_pem_file(key));
    return existing;
  }
  TRY_ASSIGN(auto created,
             raft::create_certificate(
                 {.common_name = "certificate authority", .hosts = {}, .is_authority = true}, validity));
  TRY(create_file(key, created.key));
  TRY(create_file(certificate, created.certificate));
  return created;
}

/// A directory with a certificate that the authority has signed, its key, and configuration files.
struct Identity {
  fs::path directory;
  std::string stem;  ///< of the names of the certificate and the key
  raft::CertificateSubject subject;
  std::string server_settings;  ///< empty: none
};

/// Fails unless an existing directory has what would be created: a valid certificate of `authority` for the
/// hosts.
Outcome<void> check_existing(const Identity& identity, const fs::path& authority) {
  const auto text = read_pem_file(identity.directory / (identity.stem + ".crt")).value_or("");
  const std::unique_ptr<BIO, decltype(&BIO_free)> bio(
      BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free);
  const std::unique_ptr<X509, decltype(&X509_free)> certificate(
      PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr), X509_free);
  const auto is_named = [&](const std::string& host) {
    return X509_check_ip_asc(certificate.get(), host.c_str(), 0) == 1 ||
           X509_check_host(certificate.get(), host.data(), host.size(), 0, nullptr) == 1;
  };
  const std::string problem =
      !certificate || !read_pem_file(identity.directory / (identity.stem + ".key")) ? "is incomplete"
      : read_pem_file(identity.directory / "ca.crt").value_or("") != read_pem_file(authority).value_or("?")
          ? "belongs to another authority"
      : X509_cmp_current_time(X509_get0_notAfter(certificate.get())) < 0 ? "has an expired certificate"
      : !std::ranges::all_of(identity.subject.hosts, is_named) ? "has a certificate for other addresses"
                                                               : "";
  if (problem.empty()) return {};
  return refuse(kExitCantCreate, identity.directory.string() + " " + problem +
                                     "; to replace it, move the directory away. Nothing was written");
}

Outcome<void> create_identity(const Identity& identity, const std::string& endpoints,
                              std::chrono::days validity, const raft::NewCertificate& authority) {
  const fs::path& directory = identity.directory;
  const std::string& stem = identity.stem;
  TRY_ASSIGN(const auto created, raft::create_certificate(identity.subject, validity, &authority));
  std::error_code error;
  fs::create_directory(directory, error);
  if (error) return refuse(kExitCantCreate, directory.string() + ": " + error.message());
  TRY(create_file(directory / "ca.crt", authority.certificate));
  if (!identity.server_settings.empty()) TRY(create_file(directory / "kvd.conf", identity.server_settings));
  TRY(create_file(directory / "kvctl.conf", "endpoints = " + endpoints + "\ncacert = ca.crt\ncert = " + stem +
                                                ".crt\nkey = " + stem + ".key\n"));
  TRY(create_file(directory / (stem + ".crt"), created.certificate));
  return create_file(directory / (stem + ".key"), created.key);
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

std::string configuration(const CertifiedMember& member, const std::string& initial_cluster) {
  const std::string installed(kInstalled);
  std::string text = "name = " + member.name + "\ndata-dir = /var/lib/kvd\n" +
                     "listen-client-urls = " + comma_list(listen_urls({member.client_url()})) +
                     "\nadvertise-client-urls = " + member.client_url().text() +
                     "\nlisten-peer-urls = " + comma_list(listen_urls(member.peer_urls)) +
                     "\ninitial-advertise-peer-urls = " + comma_list(texts(member.peer_urls)) +
                     "\ninitial-cluster = " + initial_cluster + "\n";
  for (const std::string prefix : {"", "peer-"}) {
    text += "\n" + prefix + "cert-file = " + installed + "member.crt\n" + prefix + "key-file = " + installed +
            "member.key\n" + prefix + "trusted-ca-file = " + installed + "ca.crt\n";
  }
  return text;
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
    std::ifstream file(entry.path() / "kvd.conf");
    for (std::string line; std::getline(file, line);) {
      if (!line.starts_with(kSetting)) continue;
      for (const auto& member :
           read_members(line.substr(kSetting.size())).value_or(std::vector<CertifiedMember>())) {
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

/// Returns the commands that install the files of a member.
std::string setup_commands(const Identity& identity) {
  const std::string& host = identity.subject.hosts.front();
  const std::string target = (host.contains(':') ? "root@[" + host + "]" : "root@" + host) + ':';
  const std::string installed(kInstalled);
  return "  scp " + shell_word(identity.directory.string()) + "/* " + shell_word(target) + installed +
         "\n  ssh " + shell_word("root@" + host) + " 'chown kvd: " + installed + "*" +
         (identity.server_settings.empty() ? "'\n" : " && systemctl enable --now kvd'\n");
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

Outcome<ExitCode> run_create(Context& context) {
  const std::string list = context.options.text("initial-cluster");
  TRY_ASSIGN(const std::vector<CertifiedMember> members, read_members(list));
  const std::int64_t days = context.options.number("days");
  if (days < 1 || days > kDaysMax)
    return refuse_usage("--days: must be from 1 to " + std::to_string(kDaysMax));
  std::error_code error;
  const fs::path directory =
      (fs::absolute(context.options.text("output-dir"), error) / "").lexically_normal().parent_path();
  if (error) return refuse_usage("--output-dir: " + error.message());
  const bool is_new_cluster = !fs::exists(directory / "ca.crt", error);
  const auto known = known_members(directory);
  if (members.empty() && (known.empty() || !context.options.is_set("client")))
    return refuse_usage(
        "--initial-cluster is missing: list the members, for example n1=https://10.0.0.1:2380");
  std::vector<CertifiedMember> cluster = members;
  for (const auto& [name, member] : known) {
    if (std::ranges::count(members, name, &CertifiedMember::name) == 0) cluster.push_back(member);
  }

  std::vector<Identity> identities;
  std::string steps;
  for (const CertifiedMember& member : members) {
    Identity& identity = identities.emplace_back(
        directory / member.name, "member",
        raft::CertificateSubject{.common_name = member.name, .hosts = member.hosts()});
    if (fs::exists(identity.directory, error)) continue;
    const std::string urls = comma_list(texts(member.peer_urls));
    const bool is_renewal =
        known.contains(member.name) && known.at(member.name).peer_urls == member.peer_urls;
    if (is_new_cluster) {
      identity.server_settings = configuration(member, list);
    } else if (!is_renewal && cluster.size() > 1) {
      identity.server_settings =
          configuration(member, initial_cluster_of(cluster) + "\ninitial-cluster-state = existing");
      steps += "  kvctl member add " + shell_word(member.name) + " --peer-urls " + shell_word(urls) +
               "  # or: member replace OLD\n";
    }
    steps += setup_commands(identity);
  }
  identities.emplace_back(directory / kClient, "client",
                          raft::CertificateSubject{.common_name = "client", .hosts = {}});
  const std::string users = context.options.text("client");
  for (const std::string_view user : raft::split_list(users, ',')) {
    if (users.empty()) break;
    if (user.empty() || user.size() > 64 || user.contains('/'))
      return refuse_usage("--client: a name must have from 1 to 64 bytes, and no slash");
    identities.emplace_back(directory / ("client-" + std::string(user)), "client",
                            raft::CertificateSubject{.common_name = std::string(user), .hosts = {}});
  }
  for (const Identity& identity : identities) {
    if (fs::exists(identity.directory, error)) TRY(check_existing(identity, directory / "ca.crt"));
  }

  fs::create_directories(directory, error);
  if (error) return refuse(kExitCantCreate, directory.string() + ": " + error.message());
  TRY_ASSIGN(const raft::NewCertificate authority, open_authority(directory, std::chrono::days(days)));
  const std::string endpoints =
      raft::joined(cluster, ",", [](const auto& member) { return member.client_url().text(); });
  for (const Identity& identity : identities) {
    const bool exists = fs::exists(identity.directory, error);
    if (!exists) TRY(create_identity(identity, endpoints, std::chrono::days(days), authority));
    context.notify((exists ? "kept " : "created ") + printable(identity.directory.string()));
  }
  if (!steps.empty()) context.io.out << "To set up the machines, run:\n" << steps;
  if (is_new_cluster) print_client_steps(context.io.out, directory, endpoints);
  return kExitOk;
}

}  // namespace

extern const CommandList kCertCreateCommand = {Command(
    run_create, kTextFormat,
    {.name = "cert create",
     .summary = "Create certificates for the members and the clients of a cluster",
     .details = "Creates an authority, and for each member a directory with its certificate, its key\n"
                "and a configuration file for kvd. The directory client is for kvctl. Prints the\n"
                "commands that set up the machines.\n"
                "\n"
                "If DIR has an authority already, only what is missing is created: for members that\n"
                "join, for users, or for a member whose directory was moved away to renew it.",
     .options = kCreateOptions,
     .examples = "kvctl cert create \\\n"
                 "  --initial-cluster n1=https://10.0.0.1:2380,n2=https://10.0.0.2:2380",
     .offline = true})};

}  // namespace tools::kvctl

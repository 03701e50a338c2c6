// cert create: certificates and configuration files for the members of a cluster that uses TLS.
#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iterator>

#include "libraft/socket/new_certificate.h"
#include "tools/common/error_exit.h"
#include "tools/common/escape.h"
#include "tools/common/initial_cluster.h"
#include "tools/common/url.h"
#include "tools/kvctl/command.h"

namespace tools::kvctl {
namespace {

namespace fs = std::filesystem;

constexpr std::array kCreateOptions = {
    text_option("initial-cluster", "LIST", "the members and their peer URLs, as for kvd"),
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
  if (fd < 0) return refuse(kExitCantCreate, path.string() + ": " + std::strerror(errno));
  const bool is_written = ::write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size());
  const int error = is_written ? 0 : errno;
  if (::close(fd) != 0 || !is_written)
    return refuse(kExitIo, path.string() + ": " + std::strerror(error == 0 ? EIO : error));
  return {};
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

/// Creates a new directory with the certificate of the authority, a certificate that it has signed, and the
/// key.
Outcome<void> create_identity(const fs::path& directory, const std::string& name,
                              const raft::CertificateSubject& subject, std::chrono::days validity,
                              const raft::NewCertificate& authority) {
  TRY_ASSIGN(const auto created, raft::create_certificate(subject, validity, &authority));
  std::error_code error;
  if (!fs::create_directory(directory, error)) {
    return refuse(kExitCantCreate, directory.string() + ": " + (error ? error.message() : "File exists") +
                                       "; to replace its certificate, move the directory away");
  }
  TRY(create_file(directory / "ca.crt", authority.certificate));
  TRY(create_file(directory / (name + ".crt"), created.certificate));
  return create_file(directory / (name + ".key"), created.key);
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
  if (list.empty())
    return refuse_usage(
        "--initial-cluster is missing: list the members, for example n1=https://10.0.0.1:2380");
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

void print_next_steps(std::ostream& out, const std::string& directory,
                      const std::vector<CertifiedMember>& members) {
  out << "To set up the machines, run:\n";
  std::vector<std::string> endpoints;
  for (const CertifiedMember& member : members) {
    const std::string& host = member.peer_urls.front().host;
    const std::string target = (host.contains(':') ? "root@[" + host + "]" : "root@" + host) + ':';
    out << "  scp " << shell_word(directory + '/' + member.name) << "/* " << shell_word(target) << kInstalled
        << "\n  ssh " << shell_word("root@" + host) << " 'chown kvd: " << kInstalled
        << "* && systemctl enable --now kvd'\n";
    endpoints.push_back(member.client_url().text());
  }
  const std::string client = shell_word(directory + "/" + std::string(kClient) + "/");
  out << "\nTo use the cluster:\n  export KVCTL_ENDPOINTS=" << shell_word(comma_list(endpoints))
      << "\n  export KVCTL_CACERT=" << client << "ca.crt KVCTL_CERT=" << client
      << "client.crt KVCTL_KEY=" << client << "client.key\n  kvctl endpoint health\n\n"
      << "Keep " << printable(directory)
      << "/ca.key secret: whoever has it can create certificates for this cluster.\n";
}

Outcome<ExitCode> run_create(Context& context) {
  const std::string list = context.options.text("initial-cluster");
  TRY_ASSIGN(const std::vector<CertifiedMember> members, read_members(list));
  const std::int64_t days = context.options.number("days");
  if (days < 1 || days > kDaysMax)
    return refuse_usage("--days: must be from 1 to " + std::to_string(kDaysMax));
  const std::chrono::days validity(days);
  const fs::path directory = context.options.text("output-dir");
  std::error_code error;
  fs::create_directories(directory, error);
  if (error) return refuse(kExitCantCreate, directory.string() + ": " + error.message());
  const bool is_new_cluster = !fs::exists(directory / "ca.crt", error);
  TRY_ASSIGN(const raft::NewCertificate authority, open_authority(directory, validity));
  for (const CertifiedMember& member : members) {
    const fs::path own = directory / member.name;
    TRY(create_identity(own, "member", {.common_name = member.name, .hosts = member.hosts()}, validity,
                        authority));
    if (is_new_cluster) TRY(create_file(own / "kvd.conf", configuration(member, list)));
  }
  if (!fs::exists(directory / kClient, error))
    TRY(create_identity(directory / kClient, "client", {.common_name = "client", .hosts = {}}, validity,
                        authority));
  if (is_new_cluster) print_next_steps(context.io.out, directory.string(), members);
  return kExitOk;
}

}  // namespace

Command cert_create_command() {
  return {.spec = {.name = "cert create",
                   .summary = "Create certificates for the members and the clients of a cluster",
                   .details =
                       "Creates an authority, and for each member a directory with its certificate, its key\n"
                       "and a configuration file for kvd. The directory client is for kvctl. Prints the\n"
                       "commands that set up the machines.\n"
                       "\n"
                       "If DIR has an authority already, it signs certificates for further members.\n"
                       "Existing files are never replaced.",
                   .options = kCreateOptions,
                   .examples = "kvctl cert create \\\n"
                               "  --initial-cluster n1=https://10.0.0.1:2380,n2=https://10.0.0.2:2380"},
          .run = run_create,
          .offline = true};
}

}  // namespace tools::kvctl

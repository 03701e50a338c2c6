"""Test certificates, created by the openssl command. certificates.cc runs this file as a program: DIRECTORY."""

import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

import testenv

LOOPBACK = "IP:127.0.0.1,DNS:localhost"
# The configuration of `openssl ca`, for what `openssl req` cannot do.
SETTINGS = """\
[ca]
default_ca = authority
[authority]
database = {directory}/index
new_certs_dir = {directory}
default_md = sha256
rand_serial = yes
copy_extensions = copy
unique_subject = no
policy = policy
[policy]
organizationName = optional
commonName = supplied
"""


def utc(seconds_from_now: float) -> str:
    return time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + seconds_from_now))


@dataclass(frozen=True)
class Certificates:
    """The paths of a certificate authority, and of a certificate from it that is valid for servers and clients."""

    authority: Path
    certificate: Path
    key: Path

    def flags(self, prefix: str = "") -> tuple:
        """Returns kvd's options for connections of clients, or with the prefix "peer-" for those of peers."""
        return (f"--{prefix}cert-file={self.certificate}", f"--{prefix}key-file={self.key}",
                f"--{prefix}trusted-ca-file={self.authority}", f"--{prefix}client-cert-auth")


class Authority:
    """A certificate authority. It writes certificates and keys to its directory as NAME.pem and NAME.key, its own as ca.

    If the directory has an authority already, that one is used.
    """

    def __init__(self, directory: Path):
        self.directory = directory
        directory.mkdir(parents=True, exist_ok=True)
        if not (directory / "ca.pem").exists():
            self.create("ca", "-addext", "keyUsage=critical,keyCertSign,cRLSign")  # Python 3.13 insists on it

    def path(self, file: str) -> str:
        return str(self.directory / file)

    def create(self, name: str, *options: str) -> None:
        """Creates a certificate with the common name `name`. Unless `options` say otherwise, it is signed by itself."""
        self.openssl("req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2",
                     "-subj", f"/O=tests/CN={name}", "-keyout", self.path(f"{name}.key"), "-out", self.path(f"{name}.pem"), *options)

    @staticmethod
    def openssl(*arguments: str) -> str:
        """The system's configuration supplies the extensions of a CA."""
        done = subprocess.run([testenv.tool("openssl", "openssl"), *arguments], check=True, capture_output=True, text=True, timeout=60,
                              env=testenv.environment(OPENSSL_CONF=None))
        return done.stdout

    def issue(self, name: str, hosts: str = LOOPBACK, *options: str) -> Certificates:
        self.create(name, "-CA", self.path("ca.pem"), "-CAkey", self.path("ca.key"), "-addext", f"subjectAltName={hosts}",
                    "-addext", "basicConstraints=critical,CA:FALSE", "-addext", "extendedKeyUsage=serverAuth,clientAuth", *options)
        return Certificates(self.directory / "ca.pem", self.directory / f"{name}.pem", self.directory / f"{name}.key")

    def issue_for_uris(self, name: str, *uris: str) -> Certificates:
        """Issues a certificate with an empty subject and no host."""
        return self.issue(name, ",".join(["critical", *(f"URI:{uri}" for uri in uris)]), "-subj", "/")

    def run_authority(self, index: str, *arguments: str) -> None:
        """Runs `openssl ca`. `index` is its database of issued certificates."""
        Path(self.path("index")).write_text(index)
        Path(self.path("settings")).write_text(SETTINGS.format(directory=self.directory))
        self.openssl("ca", "-config", self.path("settings"), "-cert", self.path("ca.pem"), "-keyfile", self.path("ca.key"), *arguments)

    def set_expiry(self, name: str, seconds: float) -> None:
        """Replaces an issued certificate by one that expires after some seconds, or expired before if they are negative."""
        request = self.path(f"{name}.csr")
        self.openssl("x509", "-x509toreq", "-copy_extensions", "copyall", "-in", self.path(f"{name}.pem"), "-signkey", self.path(f"{name}.key"),
                     "-out", request)
        self.run_authority("", "-batch", "-notext", "-startdate", utc(-100 * 86400), "-enddate", utc(seconds), "-in", request, "-out", self.path(f"{name}.new"))
        Path(self.path(f"{name}.new")).rename(self.path(f"{name}.pem"))

    def revoke(self, *names: str) -> str:
        """Writes the list of revoked certificates, ca.crl, and returns its path."""
        serials = [self.openssl("x509", "-noout", "-serial", "-in", self.path(f"{name}.pem")).strip().split("=")[1] for name in names]
        index = "".join(f"R\t{utc(86400)[2:]}\t{utc(-60)[2:]}\t{serial}\tunknown\t/CN=revoked\n" for serial in serials)
        self.run_authority(index, "-gencrl", "-crldays", "2", "-out", self.path("ca.crl.new"))
        Path(self.path("ca.crl.new")).rename(self.path("ca.crl"))
        return self.path("ca.crl")


class ManagedFiles:
    """The files of one program, which an agent replaces while it runs.

    In place, each file is truncated and written, as by spiffe-helper. Otherwise the files are links into `..data`, and
    that link is replaced, as in the volume of a Kubernetes secret.
    """

    def __init__(self, directory: Path, first: Certificates, in_place: bool):
        self.directory, self.in_place = directory, in_place
        self.paths = Certificates(directory / "authority", directory / "certificate", directory / "key")
        self.content = {}
        directory.mkdir(parents=True)
        if not in_place:
            for name in vars(first):
                (directory / name).symlink_to(f"..data/{name}")
        self.write(**{name: path.read_bytes() for name, path in vars(first).items()})

    def write(self, **files: bytes) -> None:
        self.content |= files
        target = self.directory if self.in_place else Path(tempfile.mkdtemp(prefix="..", dir=self.directory))
        for name, content in (files if self.in_place else self.content).items():
            (target / name).write_bytes(content)
        if not self.in_place:
            (self.directory / "..next").symlink_to(target.name)
            (self.directory / "..next").rename(self.directory / "..data")

    def trust(self, *authorities: Authority) -> None:
        self.write(authority=b"".join((one.directory / "ca.pem").read_bytes() for one in authorities))

    def renew(self, new: Certificates, in_between) -> None:
        """In place, `in_between()` is called while the new certificate has the old key."""
        if self.in_place:
            self.write(certificate=new.certificate.read_bytes())
            in_between()
        self.write(certificate=new.certificate.read_bytes(), key=new.key.read_bytes())


if __name__ == "__main__":
    authority = Authority(Path(sys.argv[1]))
    authority.issue("server")
    authority.issue("client")
    authority.issue("elsewhere", "DNS:elsewhere.example")
    authority.create("stranger", "-addext", f"subjectAltName={LOOPBACK}")
    authority.issue_for_uris("workload", "spiffe://test/kvd/a")
    authority.issue("two-uris", "URI:spiffe://test/one,URI:urn:test:two")
    authority.create("server-only", "-CA", authority.path("ca.pem"), "-CAkey", authority.path("ca.key"),
                     "-addext", f"subjectAltName={LOOPBACK}", "-addext", "extendedKeyUsage=serverAuth")
    authority.issue("expired")
    authority.set_expiry("expired", -60)
    authority.issue("revoked")
    authority.revoke("revoked")

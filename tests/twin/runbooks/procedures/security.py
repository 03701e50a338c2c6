"""etcd's page "Transport security model"."""

from pathlib import Path

from certificates import Authority
from runbooks.machines import DOMAIN

CURL = "curl -fsS --cacert pki/ca.pem https://10.0.0.1:2379/health"
AS_ROOT = f"{CURL} --cert pki/root.pem --key pki/root.key"


def client_tls(lab):
    """Serve HTTPS, then require client certificates, then restrict the ciphers and revoke a certificate."""
    (one,) = lab.bootstrap(lab.secure(lab.machines(1)), client_cert_auth=None, trusted_ca_file=None)
    lab.run(CURL, "true")
    one.restart(client_cert_auth="true", trusted_ca_file="pki/ca.pem")
    lab.fails(CURL)
    authority = Authority(Path("pki"))
    authority.issue("former")
    former = "ETCDCTL_CERT=pki/former.pem ETCDCTL_KEY=pki/former.key " + one.ctl("get app/1", seconds=3)
    lab.until(former, "app/1")
    authority.revoke("former")
    # etcd reads only version 2, in DER. A reason makes openssl write that version.
    authority.run_authority(lab.run("sed 's/Z/Z,superseded/2' pki/index") + "\n", "-gencrl", "-crldays", "2", "-out", "revoked.pem")
    lab.run("openssl crl -in revoked.pem -outform DER -out revoked.der")
    one.restart(cipher_suites="TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", tls_max_version="TLS1.2", client_crl_file="revoked.der")
    lab.run(f"{AS_ROOT} --ciphers ECDHE-ECDSA-AES128-GCM-SHA256", "true")
    lab.fails(f"{AS_ROOT} --ciphers ECDHE-ECDSA-AES256-GCM-SHA384", "handshake failure")
    lab.fails(former)
    lab.check([one])


def automatic_tls(lab):
    """Members create their own certificates, and create new ones when those are deleted."""
    cluster = lab.machines()
    for one in cluster:
        one.set_urls("https", "https")
    lab.environment["ETCDCTL_INSECURE_SKIP_TLS_VERIFY"] = "true"
    lab.bootstrap(cluster, auto_tls="true", peer_auto_tls="true", self_signed_cert_validity=3)
    lab.run("curl -fsSk https://10.0.0.1:2379/health", "true")
    cluster[0].stop()
    lab.run(f"rm -r {cluster[0].data}/fixtures")
    cluster[0].start()
    lab.check(cluster)


def peer_names(lab):
    """Peers have certificates with a wildcard name, and only those with an allowed common name get in."""
    *cluster, new = machines = lab.secure(lab.machines(), f"DNS:*.{DOMAIN}")
    for one in machines:
        one.set_urls("https", "https", f"{one.name}.{DOMAIN}")
    lab.bootstrap(cluster, peer_cert_allowed_cn="m1,m2")
    lab.announce(new)
    new.start()
    lab.fails(new.ctl("get app/1", seconds=5))
    new.restart(peer_cert_file="pki/m1.pem", peer_key_file="pki/m1.key")
    lab.check(machines)


def renew_certificates(lab):
    """Overwrite the certificates of running members."""
    cluster = lab.bootstrap(lab.secure(lab.machines()))
    for one in lab.secure(cluster):
        serial = lab.run(f"openssl x509 -noout -serial -in pki/{one.name}.pem")
        for port in (2379, 2380):
            shown = f"openssl s_client -connect {one.address}:{port} -cert pki/m1.pem -key pki/m1.key"
            lab.until(f"openssl x509 -noout -serial -in <({shown})", serial)
    cluster[0].restart()
    lab.check(cluster)


def enable_tls(lab):
    """Change a running cluster from http to https, one member at a time."""
    cluster = lab.cluster()
    for one in lab.secure(cluster):
        one.set_urls()
        if "KVD_TRUSTED_NETWORK" in lab.environment or not lab.attempt("start with certificates and http", one.restart):
            lab.environment["KVD_TRUSTED_NETWORK"] = "true"
            one.restart()
    for one in cluster:
        lab.reconfigure(f"update {lab.id_of(one)} --peer-urls=https://{one.address}:2380")
        one.set_urls(peer="https")
        one.restart()
        lab.check(cluster)
    for one in cluster:
        one.set_urls("https", "https")
        one.restart()
    lab.check(cluster)


def host_whitelist(lab):
    """Plain HTTP is served only under the listed host names."""
    lab.cluster(1, host_whitelist="10.0.0.1")
    lab.run("curl -fsS 10.0.0.1:2379/version", "etcdserver")
    lab.fails(f"curl -fsS m1.{DOMAIN}:2379/version", "421")

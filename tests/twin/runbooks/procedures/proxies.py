"""etcd's pages "etcd gateway" and "gRPC proxy"."""

from runbooks.lab import original


def _start(lab, command, more):
    proxy = lab.machine()
    words = f"{command} start --listen-addr {proxy.address}:2379 {more}"
    proxy.launch(f"etcd {words}")
    if not lab.attempt(f"etcd {command}", proxy.serves):
        proxy.launch(f"{original('etcd')} {words}")
        proxy.serves()
    return proxy


def gateway(lab):
    """Clients use one address while a member fails."""
    cluster = lab.cluster()
    proxy = _start(lab, "gateway", "--endpoints " + ",".join(f"{one.address}:2379" for one in cluster))
    cluster[0].stop()
    lab.check_data([proxy])


def grpc_proxy(lab):
    """The proxy registers itself, adds a namespace, and forwards watches and leases."""
    (one,) = lab.cluster(1)
    proxy = _start(lab, "grpc-proxy", f"--endpoints {one.client_url} --namespace team/ --advertise-client-url 10.0.0.2:2379 "
                                      "--resolver-prefix proxies --resolver-ttl 60")
    lab.background(proxy.ctl(f"watch k --rev {lab.revision()}"), "watch")
    lease = lab.run(proxy.ctl("lease grant 600")).split()[1]
    lab.run(proxy.ctl(f"put k value --lease {lease}"))
    lab.run(proxy.ctl(f"lease keep-alive --once {lease}"), "keepalived")
    lab.run("etcdctl get team/k", "value")
    lab.until("cat ../watch.log", "PUT\nk\nvalue")
    lab.until(proxy.ctl("member list"), "10.0.0.2:2379")

"""What the chart needs from a cluster, and the machine has no images for: volumes, and the names of services."""

import json
import subprocess
import threading

from node import Node

SLICES = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices"


def provide_volumes(node: Node, number: int) -> None:
    """They have the type `local`, because the kubelet does not apply a pod's fsGroup to a `hostPath`."""
    node.machine.run(f"mkdir -p /srv/volume-{{1..{number}}}")
    here = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["a"]}]}
    for name in (f"volume-{one + 1}" for one in range(number)):
        node.api.call("POST", "/api/v1/persistentvolumes", {"metadata": {"name": name}, "spec": {
            "capacity": {"storage": "20Gi"}, "accessModes": ["ReadWriteOnce"], "persistentVolumeReclaimPolicy": "Delete",
            "local": {"path": f"/srv/{name}"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [here]}}}})


def hosts_of(endpoint_slice: dict) -> str:
    """Returns lines for /etc/hosts. There is no kube-proxy, so a service has the addresses of its pods."""
    service = f"{endpoint_slice['metadata']['labels']['kubernetes.io/service-name']}.default.svc.cluster.local"
    ready = [endpoint for endpoint in endpoint_slice["endpoints"] or [] if endpoint["conditions"]["ready"]]
    return "".join(f"{one['addresses'][0]} {one['hostname'] + '.' if 'hostname' in one else ''}{service}\n" for one in ready)


class Dns:
    """Within a `with` block, dnsmasq in the machine takes the place of CoreDNS. A thread gives it each change of the endpoints."""

    def __init__(self, node: Node):
        self._node, self._thread = node, threading.Thread(target=self._follow, daemon=True)

    def __enter__(self) -> None:
        self._node.machine.run("touch /run/hosts\n"
                               "systemd-run --unit=dns dnsmasq -k --no-resolv --no-hosts --local=/#/ --addn-hosts=/run/hosts")
        self._watch = subprocess.Popen(["kubectl", "get", "--raw", f"{SLICES}?watch=true&timeoutSeconds=86400"], env=self._node.environment,
                                       stdout=subprocess.PIPE, text=True)
        self._thread.start()

    def __exit__(self, *_) -> None:
        self._watch.kill()
        self._watch.wait()

    def _follow(self) -> None:
        hosts: dict[str, str] = {}
        for event in map(json.loads, self._watch.stdout):
            name, lines = event["object"]["metadata"]["name"], "" if event["type"] == "DELETED" else hosts_of(event["object"])
            if lines != hosts.get(name, ""):
                hosts[name] = lines
                self._node.machine.run(f"echo '{''.join(hosts.values())}' >/run/hosts; systemctl kill --signal=HUP dns")

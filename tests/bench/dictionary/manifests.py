"""Generates workloads, nodes and custom resources."""

import json
from collections.abc import Iterator

import pod_parts
from choices import Choices

APPLY = "kubectl-client-side-apply"
NODE_CONDITIONS = (("MemoryPressure", "False", "KubeletHasSufficientMemory", "kubelet has sufficient memory available"),
                   ("DiskPressure", "False", "KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
                   ("PIDPressure", "False", "KubeletHasSufficientPID", "kubelet has sufficient PID available"),
                   ("Ready", "True", "KubeletReady", "kubelet is posting ready status"))


def installed(item: dict, manager: str) -> dict:
    """Adds the annotations of kubectl or Helm."""
    metadata = item["metadata"] | {"namespace": "default", "annotations": {}}
    if manager == APPLY:
        given = {key: item[key] for key in item if key != "status"} | {"metadata": metadata}
        text = json.dumps(given, sort_keys=True, separators=(",", ":"))
        metadata["annotations"] = {"kubectl.kubernetes.io/last-applied-configuration": text + "\n"}
    elif manager == "helm":
        metadata["annotations"] = {"meta.helm.sh/release-name": metadata["name"], "meta.helm.sh/release-namespace": "default"}
    return item | {"metadata": metadata}


def application(pick: Choices, node_name: str) -> Iterator[dict]:
    """It has a single pod, as the dictionary would learn the names that replicas share."""
    name, kind = f"{pick.word()}-{pick.word()}", pick.one("Deployment Deployment Deployment StatefulSet DaemonSet Job")
    labels = pick.labels(name)
    metadata, template = {"name": name, "labels": labels}, pod_parts.template(pick, name, labels)
    spec: dict = {"template": template, "selector": {"matchLabels": labels}}
    if "serviceAccountName" in template["spec"]:
        yield {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name}}
    if kind == "Job":
        del spec["selector"]
        template["spec"]["restartPolicy"] = pick.one("Never OnFailure")
    elif kind == "DaemonSet":
        template["spec"]["nodeSelector"] = {"kubernetes.io/hostname": node_name}
    elif kind == "StatefulSet":
        claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "10Gi"}}, "storageClassName": "standard"}
        spec |= {"serviceName": name, "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": claim}]}
    yield {"apiVersion": "batch/v1" if kind == "Job" else "apps/v1", "kind": kind, "metadata": metadata, "spec": spec}
    if pick.randrange(6) == 0:
        yield {"apiVersion": "v1", "kind": "Service", "metadata": metadata,
               "spec": {"selector": labels, "ports": [{"name": "http", "port": pick.port()}]}}


def node(pick: Choices) -> dict:
    name, now, region, size, processor = pick.name(), pick.time(), pick.name(), pick.word(), pick.one("amd64 amd64 arm64")
    labels = {f"{beta}kubernetes.io/{key}": value for beta in ("", "beta.") for key, value in (("arch", processor), ("os", "linux"))}
    labels["kubernetes.io/hostname"] = name
    if pick.randrange(3):
        labels |= {f"{domain}.kubernetes.io/{key}": region for domain in ("topology", "failure-domain.beta") for key in ("region", "zone")}
        labels |= {"node.kubernetes.io/instance-type": size, "beta.kubernetes.io/instance-type": size}
    annotations = {"node.alpha.kubernetes.io/ttl": "0", "volumes.kubernetes.io/controller-managed-attach-detach": "true"}
    annotations |= pick.some(0.6, {"csi.volume.kubernetes.io/nodeid": json.dumps({pick.domain(): name})})
    room = {"cpu": pick.one("4 8 16 64"), "memory": f"{pick.randrange(1 << 28)}Ki", "ephemeral-storage": f"{pick.randrange(1 << 29)}Ki",
            "hugepages-1Gi": "0", "hugepages-2Mi": "0", "pods": "110"}
    status = {
        "capacity": room, "allocatable": room, "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}},
        "addresses": [{"type": "InternalIP", "address": pick.address()}, {"type": "Hostname", "address": name}],
        "conditions": [{"type": kind, "status": holds, "reason": reason, "message": message, "lastHeartbeatTime": now,
                        "lastTransitionTime": now} for kind, holds, reason, message in NODE_CONDITIONS],
        "images": [{"names": [f"{image}@sha256:{pick.digest()}", f"{image}:{pick.version()}"], "sizeBytes": pick.randrange(1 << 29)}
                   for image in [pick.repository() for _ in range(pick.randint(2, 8))]],
        "nodeInfo": {"machineID": pick.digest()[:32], "systemUUID": pick.uid(), "bootID": pick.uid(), "architecture": processor,
                     "kernelVersion": f"{pick.version()}-generic", "osImage": f"{pick.word()} Linux", "operatingSystem": "linux",
                     "containerRuntimeVersion": f"containerd://{pick.version()}", "kubeletVersion": pick.version()}}
    return {"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": labels, "annotations": annotations}, "status": status,
            "spec": {"podCIDR": f"10.244.{pick.randrange(256)}.0/24", "providerID": f"{pick.word()}://{pick.uid()}"}}


def definition(pick: Choices) -> dict:
    kind, group = f"{pick.word()}er", f"{pick.word()}.{pick.domain()}"
    anything = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    fields = {pick.word(): {"type": pick.one("string string integer boolean"), "description": pick.name()} for _ in range(3)}
    schema = {"type": "object", "required": ["spec"], "properties": {"spec": anything | {"properties": fields}, "status": anything}}
    version = {"name": pick.one("v1 v1alpha1 v1beta1"), "served": True, "storage": True, "subresources": {"status": {}},
               "schema": {"openAPIV3Schema": schema}}
    return {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": f"{kind}s.{group}"},
            "spec": {"group": group, "scope": "Namespaced", "names": {"kind": kind.title(), "plural": f"{kind}s"}, "versions": [version]}}


def custom_resource(pick: Choices, defined: dict) -> dict:
    name, version = pick.name(), f"{defined['group']}/{defined['versions'][0]['name']}"
    owner = {"apiVersion": version, "kind": pick.word().title(), "name": pick.name(), "uid": pick.uid(), "controller": True,
             "blockOwnerDeletion": True}
    metadata = {"name": name} | pick.some(0.6, {"labels": pick.labels(name), "ownerReferences": [owner],
                                                "finalizers": [f"{defined['group']}/finalizer"]})
    spec = pick.some(0.35, {"replicas": 3, "selector": {"matchLabels": pick.labels(name)}, "resources": pod_parts.amounts(pick),
                            "secretRef": {"name": pick.name()}, "interval": "30s", "enabled": True, "version": pick.version(),
                            "url": f"https://{pick.domain()}", "targetRef": {"kind": "Deployment", "name": name},
                            "image": pick.repository(), "env": pod_parts.variables(pick)})
    conditions = [{"type": kind, "status": pick.one("True True False"), "reason": pick.one("Succeeded ReconcileSuccess Available"),
                   "message": pick.name(), "lastTransitionTime": pick.time()} | pick.some(0.6, {"observedGeneration": 1})
                  for kind in pick.sample(("Ready", "Synced", "Progressing", "Degraded"), 2)]
    return {"apiVersion": version, "kind": defined["names"]["kind"], "metadata": metadata, "spec": spec,
            "status": {"conditions": conditions} | pick.some(0.5, {"observedGeneration": 1, "phase": "Running"})}

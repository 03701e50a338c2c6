"""Generates the templates of pods, with the fields that charts commonly set, and the status that a kubelet reports."""

from choices import Choices

FIELDS = {"POD_NAME": "metadata.name", "POD_NAMESPACE": "metadata.namespace", "POD_IP": "status.podIP", "NODE_NAME": "spec.nodeName",
          "HOST_IP": "status.hostIP", "SERVICE_ACCOUNT": "spec.serviceAccountName"}


def variables(pick: Choices) -> list[dict]:
    found = [{"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}} for name, path in pick.some(0.25, FIELDS).items()]
    found += [{"name": name, "valueFrom": {"resourceFieldRef": {"resource": limit}}}
              for name, limit in pick.some(0.1, {"GOMAXPROCS": "limits.cpu", "GOMEMLIMIT": "limits.memory"}).items()]
    for _ in range(pick.randint(1, 6)):
        name = f"{pick.word().upper()}_{pick.one('HOST PORT URL ENABLED PASSWORD USERNAME LOG_LEVEL ENDPOINT TIMEOUT CONFIG_PATH')}"
        value = pick.choice(("true", "false", "info", pick.name(), str(pick.port()), f"https://{pick.domain()}",
                             f"http://{pick.name()}.svc.cluster.local:{pick.port()}"))
        reference = {pick.one("secretKeyRef secretKeyRef configMapKeyRef"): {"name": pick.name(), "key": pick.word()}}
        found.append({"name": name} | ({"value": value} if pick.randrange(5) else {"valueFrom": reference}))
    return found


def probes(pick: Choices) -> dict:
    port = pick.choice(("http", pick.port()))
    page = {"httpGet": {"path": pick.one("/ /healthz /healthz /health /readyz /livez /metrics"), "port": port}}
    action = pick.choice((page, page, page, page, {"tcpSocket": {"port": port}}, {"grpc": {"port": pick.port()}},
                          {"exec": {"command": ["/bin/sh", "-c", pick.name()]}}))
    return {name: action | pick.some(0.4, {"initialDelaySeconds": pick.choice((5, 10, 30)), "periodSeconds": pick.choice((5, 20, 30)),
                                           "timeoutSeconds": 5, "failureThreshold": pick.randint(2, 10)})
            for name, share in (("livenessProbe", 0.8), ("readinessProbe", 0.9), ("startupProbe", 0.25)) if pick.random() < share}


def amounts(pick: Choices) -> dict:
    requests = {"cpu": pick.one("10m 50m 100m 100m 200m 250m 500m"), "memory": pick.one("32Mi 64Mi 100Mi 128Mi 256Mi 512Mi")}
    limits = {"memory": pick.one("512Mi 1Gi 2Gi 4Gi")} | pick.some(0.6, {"cpu": pick.one("500m 1 2")})
    return {"requests": requests} | pick.some(0.7, {"limits": limits | pick.some(0.08, {"ephemeral-storage": "2Gi"})})


def identity(pick: Choices) -> dict:
    user = pick.choice((1000, 1001, 65532, 65534))
    return pick.some(0.5, {"runAsUser": user, "runAsGroup": user, "runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}})


def container(pick: Choices, name: str, volumes: list[dict], is_init: bool) -> dict:
    security = identity(pick) | pick.some(0.2, {"privileged": False}) | pick.some(0.8, {
        "allowPrivilegeEscalation": False, "readOnlyRootFilesystem": True,
        "capabilities": {"drop": ["ALL"]} | pick.some(0.2, {"add": [pick.one("NET_BIND_SERVICE NET_ADMIN")]})})
    mounts = [{"name": one["name"], "mountPath": f"{pick.one('/etc /etc /var/lib /var/run /var/log /data /tmp /opt')}/{pick.word()}"}
              | pick.some(0.4, {"readOnly": True}) | pick.some(0.1, {"subPath": "config.yaml"}) for one in volumes if pick.randrange(3)]
    arguments = [f"--{pick.choice((pick.name(), pick.one('config log-level namespace listen-address port')))}={pick.word()}"
                 for _ in range(pick.randint(1, 4))]
    found = {"name": name, "image": f"{pick.repository()}:{pick.version()}", "volumeMounts": mounts}
    found |= pick.some(0.8, {"resources": amounts(pick)})
    found |= pick.some(0.55, {"env": variables(pick), "args": arguments, "securityContext": security})
    found |= pick.some(0.2, {"command": [pick.one("/bin/sh /bin/bash sh"), "-c", pick.name()], "imagePullPolicy": "Always",
                             "envFrom": [{pick.one("secretRef configMapRef"): {"name": pick.name()}}]})
    found |= pick.some(0.06, {"terminationMessagePolicy": "FallbackToLogsOnError", "workingDir": "/app"})
    if is_init or pick.randrange(5) == 0:
        return found
    ports = {pick.port(): port for port in pick.sample(("http", "https", "metrics", "grpc", pick.word()), pick.randint(1, 2))}
    found["ports"] = [{"containerPort": number} | pick.some(0.85, {"name": port}) for number, port in ports.items()]
    return found | probes(pick) | pick.some(0.12, {"lifecycle": {"preStop": {"exec": {"command": ["/bin/sh", "-c", "sleep 5"]}}}})


def volume(pick: Choices) -> dict:
    name = pick.word() + pick.choice(("", "", "-config", "-data", "-certs", "-volume"))
    common = pick.one_field(configMap={"name": pick.name()}, secret={"secretName": pick.name()},
                            emptyDir=pick.some(0.2, {"medium": "Memory", "sizeLimit": "1Gi"}))
    rare = pick.one_field(
        hostPath={"path": f"/var/lib/kubelet/{pick.word()}", "type": pick.one("Directory DirectoryOrCreate")},
        persistentVolumeClaim={"claimName": pick.name()},
        downwardAPI={"items": [{"path": part, "fieldRef": {"fieldPath": f"metadata.{part}"}} for part in ("labels", "annotations")]},
        projected={"sources": [{"serviceAccountToken": {"audience": pick.domain(), "expirationSeconds": 86400, "path": "token"}}]})
    return {"name": name} | pick.choice((common, common, rare))


def placement(pick: Choices, labels: dict) -> dict:
    term = {"topologyKey": pick.one("kubernetes.io/hostname topology.kubernetes.io/zone"), "labelSelector": {"matchLabels": labels}}
    nodes = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/arch", "operator": "In", "values": ["amd64", "arm64"]}]}]}
    apart = pick.one_field(preferredDuringSchedulingIgnoredDuringExecution=[{"weight": 100, "podAffinityTerm": term}],
                           requiredDuringSchedulingIgnoredDuringExecution=[term])
    return pick.some(0.25, {
        "affinity": pick.one_field(podAntiAffinity=apart, nodeAffinity={"requiredDuringSchedulingIgnoredDuringExecution": nodes}),
        "nodeSelector": {"kubernetes.io/os": "linux"}, "priorityClassName": pick.one("system-node-critical system-cluster-critical"),
        "tolerations": [{"key": pick.one("CriticalAddonsOnly node-role.kubernetes.io/control-plane dedicated"), "operator": "Exists",
                         "effect": "NoSchedule"}],
        "topologySpreadConstraints": [term | {"maxSkew": 1, "whenUnsatisfiable": pick.one("ScheduleAnyway DoNotSchedule")}]})


def template(pick: Choices, name: str, labels: dict) -> dict:
    volumes = [volume(pick) for _ in range(pick.choice((0, 0, 1, 2, 3, 4)))]
    names = [name, *(pick.name() for _ in range(pick.choice((0, 0, 0, 1, 1, 2))))]
    spec = {"containers": [container(pick, one, volumes, False) for one in names], "volumes": volumes} | placement(pick, labels)
    spec |= pick.some(0.5, {"serviceAccountName": name, "securityContext": identity(pick) | pick.some(0.6, {"fsGroup": 1000})})
    spec |= pick.some(0.3, {"initContainers": [container(pick, f"init-{pick.word()}", volumes, True)]})
    spec |= pick.some(0.15, {"imagePullSecrets": [{"name": pick.name()}], "automountServiceAccountToken": True,
                             "terminationGracePeriodSeconds": 60, "hostNetwork": len(names) == 1})
    annotations = pick.some(0.15, {"checksum/config": pick.digest(), "kubectl.kubernetes.io/restartedAt": pick.time(),
                                   "kubectl.kubernetes.io/default-container": name, f"{pick.domain()}/{pick.name()}": pick.word(),
                                   "cluster-autoscaler.kubernetes.io/safe-to-evict": "true"})
    if pick.randrange(4) == 0:
        annotations |= {"prometheus.io/scrape": "true", "prometheus.io/port": str(pick.port()), "prometheus.io/path": "/metrics"}
    return {"metadata": {"labels": labels, "annotations": annotations}, "spec": spec}


def container_status(pick: Choices, spec: dict, state: str, now: str, minor: int) -> dict:
    """`minor` is that of the kubelet's version, as each one reports more."""
    found = {"name": spec["name"], "image": spec["image"], "ready": state != "waiting", "started": state == "running"}
    if minor >= 31:
        found["volumeMounts"] = [{"name": mount["name"], "mountPath": mount["mountPath"]}
                                 | ({"readOnly": True, "recursiveReadOnly": "Disabled"} if mount.get("readOnly") else {})
                                 for mount in spec["volumeMounts"]]
    if state == "waiting":
        return found | {"state": {state: {"reason": pick.one("ContainerCreating PodInitializing CrashLoopBackOff")}}}
    process = {"containerID": f"containerd://{pick.digest()}"}
    ended = process | {"exitCode": 0, "reason": "Completed", "startedAt": now, "finishedAt": now}
    found |= process | {"imageID": f"{spec['image'].split(':')[0]}@sha256:{pick.digest()}",
                        "state": {state: ended if state == "terminated" else {"startedAt": now}}}
    if minor >= 33:
        found |= {"resources": spec["resources"], "allocatedResources": spec["resources"].get("requests", {})}
        found |= pick.some(0.7, {"user": {"linux": {"uid": 0, "gid": 0, "supplementalGroups": [0]}}})
    return found | pick.some(0.1, {"lastState": {"terminated": ended | {"exitCode": 1, "reason": "Error"}}, "restartCount": 1})


def status(pick: Choices, pod: dict) -> dict:
    now, host, address, minor = pick.time(), pick.address(), pick.address(), pick.choice((30, 32, 33, 33, 34, 34, 34))
    spec = pod["spec"]
    state = "waiting" if pick.randrange(7) == 0 else "running" if spec["restartPolicy"] == "Always" else "terminated"
    phase, readiness = {
        "running": ("Running", {}), "terminated": ("Succeeded", {"status": "False", "reason": "PodCompleted"}),
        "waiting": ("Pending", {"status": "False", "reason": "ContainersNotReady",
                                "message": f"containers with unready status: [{spec['containers'][0]['name']}]"})}[state]
    observed = {"observedGeneration": 1} if minor >= 34 else {}
    conditions = [{"type": kind, "status": "True", "lastTransitionTime": now} | observed | (readiness if kind.endswith("Ready") else {})
                  for kind in ("PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady")]
    return observed | {
        "phase": phase, "conditions": [*conditions, {"type": "PodScheduled"} | observed], "startTime": now,
        "hostIP": host, "hostIPs": [{"ip": host}], "podIP": address, "podIPs": [{"ip": address}],
        "containerStatuses": [container_status(pick, one, state, now, minor) for one in spec["containers"]],
        "initContainerStatuses": [container_status(pick, one, "terminated", now, minor) for one in spec.get("initContainers", [])]}

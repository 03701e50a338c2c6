# Objects for compression_ratios.py. Like those of deployments.yaml, they must never be used to train a dictionary.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: pipelines.builds.example}
spec:
  group: builds.example
  scope: Namespaced
  names: {kind: Pipeline, plural: pipelines}
  versions:
    - name: v2
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns: [{name: Result, type: string, jsonPath: .status.result}]
      schema:
        openAPIV3Schema:
          type: object
          description: A pipeline checks out a branch, runs its stages in order, and publishes what they have built.
          properties:
            spec: {type: object, x-kubernetes-preserve-unknown-fields: true, description: Where the sources are and how they are built.}
            status: {type: object, x-kubernetes-preserve-unknown-fields: true, description: The outcome of the most recent run.}
---
apiVersion: v1
kind: Node
metadata:
  name: rack7-blade12
  labels: {kubernetes.io/hostname: rack7-blade12, kubernetes.io/os: linux, kubernetes.io/arch: amd64, rack: "7", disks.example/nvme: "4"}
  annotations: {network.example/tunnel: '{"vni":4096,"mac":"6e:1f:a2:90:3c:d4"}', network.example/uplink: 198.51.100.76/26}
spec: {podCIDR: 100.64.76.0/23}
status:
  capacity: {cpu: "96", memory: 791203644Ki, pods: "250", ephemeral-storage: 1873240112Ki}
  allocatable: {cpu: 94500m, memory: 782712636Ki, pods: "250", ephemeral-storage: "1726378084361"}
  addresses: [{type: InternalIP, address: 198.51.100.76}, {type: InternalDNS, address: rack7-blade12.north.example}]
  conditions:
    - {type: Ready, status: "True", reason: KubeletReady, lastHeartbeatTime: "2026-04-02T08:15:41Z"}
    - {type: NetworkUnavailable, status: "False", reason: TunnelIsUp, message: All peers answer, lastHeartbeatTime: "2026-03-11T21:02:07Z"}
    - {type: FanFailure, status: "False", reason: SensorsAreNormal, message: 6 of 6 fans turn, lastHeartbeatTime: "2026-04-02T08:12:13Z"}
  nodeInfo: {kernelVersion: 6.12.9-amd64, osImage: Debian GNU/Linux 13, containerRuntimeVersion: "cri-o://1.34.1", kubeletVersion: v1.34.3}
  images:
    - {names: ["registry.example/data/ledger@sha256:4be07c19d2a85f36e1c0b97a64d83f25a90e6b17c4f8d2035b6a1e97c08d4f62"], sizeBytes: 412870331}
    - {names: ["registry.example/ops/disk-probe@sha256:e82d50a6f17b39c4086de2b5a3917f4c6b0d28e59a7c13f6d4205b8e97a1c3f0"], sizeBytes: 28114902}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ledger}
spec:
  serviceName: ledger
  selector: {matchLabels: {database: ledger}}
  template:
    metadata: {labels: {database: ledger, role: primary}}
    spec:
      securityContext: {fsGroup: 26, fsGroupChangePolicy: OnRootMismatch}
      containers:
        - name: database
          image: registry.example/data/ledger:17.4
          args: [-c, shared_buffers=8GB, -c, max_wal_senders=6, -c, synchronous_commit=remote_apply]
          ports: [{name: sql, containerPort: 5432}]
          resources: {limits: {cpu: "8", memory: 32Gi}}
          readinessProbe: {exec: {command: [pg_isready, --quiet]}}
          volumeMounts: [{name: tables, mountPath: /srv/tables}]
  volumeClaimTemplates: [{metadata: {name: tables}, spec: {accessModes: [ReadWriteOncePod], resources: {requests: {storage: 900Gi}}}}]
---
apiVersion: batch/v1
kind: Job
metadata: {name: monthly-invoices}
spec:
  completionMode: Indexed
  completions: 1
  template:
    spec:
      restartPolicy: Never
      dnsConfig: {options: [{name: ndots, value: "2"}]}
      containers:
        - name: render
          image: registry.example/billing/render:5.0.2
          command: [bash, -euc, 'for customer in $(due --shard "$JOB_COMPLETION_INDEX"); do render "$customer" > "/out/$customer.pdf"; done']
          volumeMounts: [{name: out, mountPath: /out}]
      volumes: [{name: out, nfs: {server: files.north.example, path: /exports/invoices}}]
---
apiVersion: builds.example/v2
kind: Pipeline
metadata: {name: firmware-nightly, labels: {product: thermostat}}
spec:
  source: {repository: "ssh://code.example/devices/firmware", branch: main, submodules: true}
  schedule: 30 2 * * *
  stages:
    - {title: compile, toolchain: arm-none-eabi, script: make -j16 BOARD=t400, cache: [obj]}
    - {title: test on hardware, bench: lab-3, script: ./flash && ./exercise --hours 2, retries: 1}
    - {title: sign, key: release-2026, artifacts: [out/t400.bin]}
  notify: {channel: firmware, when: [failure, recovery]}
status: {result: passed, commit: 91c4e07ab35d6f28e0b1c79a4d5f3086e2ab71cd, finished: "2026-04-02T04:51:19Z", minutes: [11, 128, 2]}

# The applications whose pods the benchmark stores (real_pods.py), from a bare container to one with sidecars.
apiVersion: apps/v1
kind: Deployment
metadata: {name: thumbnails}
spec:
  replicas: 20
  selector: {matchLabels: {app: thumbnails}}
  template:
    metadata: {labels: {app: thumbnails}}
    spec:
      containers:
        - name: worker
          image: registry.example/media/thumbnails:2.14.1
          args: [--queue=uploads, --parallel=4]
          resources: {requests: {cpu: 250m, memory: 256Mi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: session-cache}
spec:
  replicas: 20
  selector: {matchLabels: {app.kubernetes.io/name: session-cache}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: session-cache, app.kubernetes.io/component: cache, app.kubernetes.io/part-of: shop}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9150"}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 11211, fsGroup: 11211}
      containers:
        - name: cache
          image: registry.example/base/cache:1.6.29
          args: [--memory-limit=900, --connections=4096]
          ports: [{name: cache, containerPort: 11211}]
          resources: {requests: {cpu: 100m, memory: 1Gi}, limits: {memory: 1Gi}}
          livenessProbe: {tcpSocket: {port: cache}, initialDelaySeconds: 10}
        - name: metrics
          image: registry.example/base/cache-exporter:0.14.4
          ports: [{name: metrics, containerPort: 9150}]
          resources: {requests: {cpu: 10m, memory: 24Mi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: storefront}
spec:
  replicas: 20
  selector: {matchLabels: {app.kubernetes.io/name: storefront}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: storefront, app.kubernetes.io/version: 41.3.0, app.kubernetes.io/part-of: shop, team: web}
      annotations: {checksum/config: 6f1c0be2a94d47c8b35e91d07a2f58c3e4b61d9a0c7f83e25b4a19d6c80e37f2}
    spec:
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app.kubernetes.io/name: storefront}}
      containers:
        - name: storefront
          image: registry.example/shop/storefront:41.3.0
          ports: [{name: http, containerPort: 3000}]
          env:
            - {name: CATALOG_URL, value: "http://catalog.shop.svc:8080"}
            - {name: CHECKOUT_URL, value: "http://checkout.shop.svc:8080"}
            - {name: DEFAULT_LOCALE, value: en-GB}
            - {name: COOKIE_KEY, valueFrom: {secretKeyRef: {name: storefront, key: cookie-key}}}
          resources: {requests: {cpu: 500m, memory: 384Mi}, limits: {memory: 768Mi}}
          readinessProbe: {httpGet: {path: /ready, port: http}, periodSeconds: 5}
          livenessProbe: {httpGet: {path: /alive, port: http}}
          lifecycle: {preStop: {exec: {command: [sleep, "10"]}}}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: config, mountPath: /etc/storefront, readOnly: true}, {name: scratch, mountPath: /tmp}]
      volumes: [{name: config, configMap: {name: storefront}}, {name: scratch, emptyDir: {sizeLimit: 200Mi}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: recommender}
spec:
  replicas: 20
  selector: {matchLabels: {app: recommender}}
  template:
    metadata: {labels: {app: recommender, team: ranking, model: similar-items}}
    spec:
      nodeSelector: {pool: accelerated}
      tolerations: [{key: example.com/accelerator, operator: Exists, effect: NoSchedule}]
      terminationGracePeriodSeconds: 120
      initContainers:
        - name: fetch-model
          image: registry.example/ranking/fetch:0.9.2
          command: [sh, -c, 'fetch --verify "$MODEL" /models/current && touch /models/ready']
          env: [{name: MODEL, value: "s3://ranking-models/similar-items/2026-03-18"}]
          envFrom: [{secretRef: {name: model-bucket}}]
          volumeMounts: [{name: models, mountPath: /models}]
      containers:
        - name: server
          image: registry.example/ranking/server:7.2.0
          args: [--model=/models/current, --batch-size=64, --batch-timeout=8ms]
          ports: [{name: grpc, containerPort: 8500}, {name: metrics, containerPort: 8502}]
          resources: {requests: {cpu: "4", memory: 12Gi}, limits: {memory: 12Gi, example.com/accelerator: "1"}}
          startupProbe: {grpc: {port: 8500}, failureThreshold: 60}
          readinessProbe: {grpc: {port: 8500}}
          volumeMounts: [{name: models, mountPath: /models, readOnly: true}, {name: shared-memory, mountPath: /dev/shm}]
      volumes: [{name: models, emptyDir: {}}, {name: shared-memory, emptyDir: {medium: Memory}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: checkout}
spec:
  replicas: 20
  selector: {matchLabels: {app.kubernetes.io/name: checkout}}
  template:
    metadata:
      labels: {app.kubernetes.io/name: checkout, app.kubernetes.io/version: 18.0.7, app.kubernetes.io/part-of: shop, team: payments}
      annotations:
        mesh.example/config: '{"concurrency":2,"drainSeconds":45,"excludedPorts":[5432,9092],"tracing":{"sampling":0.5}}'
        checksum/secrets: c93a7d15e0b8426f9d21a6c4f7e3058bb1d94e6a27c0f5831e8b6d4a90f2c7e5
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app.kubernetes.io/name: checkout}}}
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      initContainers:
        - name: migrate
          image: registry.example/shop/checkout:18.0.7
          args: [migrate, --wait-for-lock=5m]
          envFrom: [{secretRef: {name: checkout-database}}]
      containers:
        - name: checkout
          image: registry.example/shop/checkout:18.0.7
          ports: [{name: http, containerPort: 8080}, {name: management, containerPort: 8081}]
          envFrom: [{secretRef: {name: checkout-database}}, {configMapRef: {name: checkout}}]
          env:
            - {name: JAVA_TOOL_OPTIONS, value: "-XX:MaxRAMPercentage=70 -XX:+ExitOnOutOfMemoryError"}
            - {name: BROKERS, value: "broker-0.events.svc:9092,broker-1.events.svc:9092,broker-2.events.svc:9092"}
            - {name: ORDERS_TOPIC, value: orders.placed.v3}
            - {name: PAYMENT_TIMEOUT, value: 12s}
            - {name: PAYMENT_KEY, valueFrom: {secretKeyRef: {name: payment-provider, key: api-key}}}
            - {name: DATABASE_POOL_SIZE, value: "24"}
            - {name: TRACES_HOST, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
            - {name: INSTANCE, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          resources: {requests: {cpu: "1", memory: 2Gi}, limits: {memory: 2Gi}}
          startupProbe: {httpGet: {path: /health/started, port: management}, failureThreshold: 30}
          readinessProbe: {httpGet: {path: /health/ready, port: management}}
          livenessProbe: {httpGet: {path: /health/alive, port: management}, timeoutSeconds: 3}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: logs, mountPath: /var/log/checkout}, {name: trust, mountPath: /etc/trust, readOnly: true}]
        - name: proxy
          image: registry.example/mesh/proxy:1.27.3
          args: [sidecar, --domain, $(NAMESPACE).svc.cluster.local, --log-level=warning]
          ports: [{name: proxy-metrics, containerPort: 15090}]
          env:
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: ADDRESS, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: ACCOUNT, valueFrom: {fieldRef: {fieldPath: spec.serviceAccountName}}}
            - {name: CPU_LIMIT, valueFrom: {resourceFieldRef: {resource: limits.cpu}}}
            - {name: CONTROL_PLANE, value: "control.mesh.svc:15012"}
          resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {cpu: "2", memory: 1Gi}}
          readinessProbe: {httpGet: {path: /ready, port: 15021}, periodSeconds: 15}
          securityContext: {runAsUser: 1337, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: mesh-token, mountPath: /var/run/secrets/mesh}, {name: trust, mountPath: /etc/trust, readOnly: true}]
        - name: logs
          image: registry.example/base/log-shipper:3.1.9
          resources: {requests: {cpu: 20m, memory: 48Mi}}
          volumeMounts: [{name: logs, mountPath: /logs, readOnly: true}]
      volumes:
        - {name: logs, emptyDir: {}}
        - {name: trust, configMap: {name: trusted-authorities}}
        - {name: mesh-token, projected: {sources: [{serviceAccountToken: {audience: mesh, expirationSeconds: 43200, path: token}}]}}

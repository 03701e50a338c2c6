{{- $scheme := include "kvd.scheme" . }}
{{- $old := int .Values.resizeFrom }}
{{- $grows := and .Release.IsUpgrade (gt $old 0) (gt (int .Values.replicas) $old) }}
{{- $url := printf "%s://$(POD).%s" $scheme (include "kvd.domain" .) -}}
# These settings are not in the template of the pods, so that changing their number does not restart them.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "kvd.name" . }}-members
  labels: {{- include "kvd.labels" . | nindent 4 }}
data:
  initial-cluster: {{ include "kvd.initialCluster" . | quote }}
  # With "new", an added member would count as an initial one that has lost its data. Members that have data ignore this.
  initial-cluster-state: {{ ternary "existing" "new" $grows }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "kvd.name" . }}
  labels: {{- include "kvd.labels" . | nindent 4 }}
  annotations:
    kvd/members: {{ .Values.replicas | quote }}
    kvd/scheme: {{ $scheme }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "kvd.name" . }}-members
  # No member is ready without a majority of the others.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "kvd.memberLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "kvd.memberLabels" . | nindent 8 }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "kvd.pod" . | nindent 6 }}
      {{- if .Values.affinity }}
      affinity: {{ toJson .Values.affinity }}
      {{- else }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "kvd.memberLabels" . | nindent 20 }}
      {{- end }}
      {{- with .Values.backup.restore }}
      initContainers:
        - name: restore
          {{- include "kvd.container" $ | nindent 10 }}
          command:
            - kvsnap
            - restore
            - {{ ternary "/backup" (printf "/backup/%s" .) (eq . "latest") | quote }}
            - --data-dir=/data/kvd
            - --name=$(POD)
            - --initial-cluster={{ include "kvd.initialCluster" $ }}
            {{- with $.Values.backup.history }}
            - {{ printf "--history=%s" . | quote }}
            {{- end }}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: backup, mountPath: /backup, readOnly: true}
      {{- end }}
      containers:
        - name: kvd
          {{- include "kvd.container" . | nindent 10 }}
          command:
            - kvd
            - --name=$(POD)
            - --data-dir=/data/kvd
            - --listen-client-urls={{ $scheme }}://0.0.0.0:2379
            - --listen-peer-urls={{ $scheme }}://0.0.0.0:2380
            - --listen-metrics-urls=http://0.0.0.0:2381
            - --advertise-client-urls={{ $url }}:2379
            - --initial-advertise-peer-urls={{ $url }}:2380
            - --initial-cluster=$(MEMBERS)
            - --initial-cluster-state=$(STATE)
            {{- if .Values.tlsSecret }}
            {{- range list "" "peer-" }}
            - --{{ . }}cert-file=/tls/tls.crt
            - --{{ . }}key-file=/tls/tls.key
            - --{{ . }}trusted-ca-file=/tls/ca.crt
            {{- end }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: MEMBERS, valueFrom: {configMapKeyRef: {name: {{ include "kvd.name" . }}-members, key: initial-cluster}}}
            - {name: STATE, valueFrom: {configMapKeyRef: {name: {{ include "kvd.name" . }}-members, key: initial-cluster-state}}}
            - {name: KVSNAP_CONFIG, value: /settings/$(POD)}
            {{- if and .Values.trustedNetwork (not .Values.tlsSecret) }}
            - {name: KVD_TRUSTED_NETWORK, value: "true"}
            {{- end }}
            # For `kubectl exec POD -- kvctl`.
            - {name: KVCTL_ENDPOINTS, value: "{{ $url }}:2379"}
            {{- if .Values.tlsSecret }}
            - {name: KVCTL_CACERT, value: /tls/ca.crt}
            - {name: KVCTL_CERT, value: /tls/tls.crt}
            - {name: KVCTL_KEY, value: /tls/tls.key}
            {{- end }}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          # /livez also succeeds while a member waits for the others or opens its data, so there is no startup probe.
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            timeoutSeconds: 10
            failureThreshold: 6
          # With full disks, clients must still reach the members, to read and to delete.
          readinessProbe:
            httpGet: {path: "/readyz?exclude=disk_space", port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: settings, mountPath: /settings, readOnly: true}
            {{- if .Values.tlsSecret }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
      volumes:
        - {name: settings, secret: {secretName: {{ include "kvd.name" . }}-backup}}
        {{- with .Values.tlsSecret }}
        - {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 288}}  # 0440
        {{- end }}
        {{- if .Values.backup.restore }}
        - {name: backup, persistentVolumeClaim: {claimName: {{ quote .Values.backup.claim }}}}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}

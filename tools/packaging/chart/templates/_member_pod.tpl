{{/* The spec of a member's pod. */}}
{{- define "kvd.memberPod" -}}
{{- $scheme := include "kvd.scheme" . }}
{{- $url := printf "%s://$(POD).%s" $scheme (include "kvd.domain" .) }}
{{- include "kvd.pod" . }}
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
            matchLabels: {{- include "kvd.memberLabels" . | nindent 14 }}
{{- end }}
{{- with .Values.backup.restore }}
initContainers:
  - name: restore
    {{- include "kvd.container" $ | nindent 4 }}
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
    {{- include "kvd.container" . | nindent 4 }}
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
    # With full disks, clients must still reach the members, to read and to delete. The check `rollout` pauses a rolling update
    # if another member has gone down meanwhile.
    readinessProbe:
      httpGet: {path: "/readyz?exclude=disk_space&include=rollout", port: metrics}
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
{{- end }}

{{/* Changes whenever the StatefulSet has to replace its pods. */}}
{{- define "kvd.podChecksum" -}}
{{ list (include "kvd.memberPod" . | fromYaml) .Values.podAnnotations | toJson | sha256sum }}
{{- end }}

{{/*
The name of a pod that is down, if the StatefulSet would stop a running member before it gets to that pod. It replaces the pods from the
highest number down, and before Kubernetes 1.37 it ignores the state of the lower ones.
*/}}
{{- define "kvd.podDownInRollout" -}}
{{- $name := include "kvd.name" . }}
{{- $down := "" }}
{{- $isBelowRunning := false }}
{{- $found := "" }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- range $number := until (int (min (index .metadata.annotations "kvd/members") $.Values.replicas)) }}
    {{- $podName := printf "%s-%d" $name $number }}
    {{- $pod := lookup "v1" "Pod" $.Release.Namespace $podName }}
    {{- $isReady := false }}
    {{- range dig "status" "conditions" list $pod }}
      {{- if and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp) }}{{ $isReady = true }}{{ end }}
    {{- end }}
    {{- if not $isReady }}{{ $down = or $down $podName }}{{ else if $down }}{{ $isBelowRunning = true }}{{ end }}
    {{- if and $isBelowRunning $pod (ne (dig "metadata" "annotations" "kvd/checksum" "" $pod) (include "kvd.podChecksum" $)) }}
      {{- $found = $down }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $found }}
{{- end }}

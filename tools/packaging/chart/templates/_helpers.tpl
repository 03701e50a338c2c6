{{/* The name of all objects. As a part of another chart, whose objects have the name of the release, it ends with -kvd. */}}
{{- define "kvd.name" -}}
{{ .Release.Name }}{{ if not .Chart.IsRoot }}-{{ .Chart.Name }}{{ end }}
{{- end }}

{{- define "kvd.labels" -}}
app.kubernetes.io/name: kvd
app.kubernetes.io/instance: {{ include "kvd.name" . | quote }}
{{- end }}

{{- define "kvd.memberLabels" -}}
{{ include "kvd.labels" . }}
app.kubernetes.io/component: member
{{- end }}

{{- define "kvd.scheme" -}}
{{ if .Values.tlsSecret }}https{{ else }}http{{ end }}
{{- end }}

{{/* The domain of the members' host names. */}}
{{- define "kvd.domain" -}}
{{ include "kvd.name" . }}-members.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "kvd.initialCluster" -}}
{{- range $number := until (int .Values.replicas) }}
{{- $member := printf "%s-%d" (include "kvd.name" $) $number }}
{{- if $number }},{{ end }}{{ $member }}={{ include "kvd.scheme" $ }}://{{ $member }}.{{ include "kvd.domain" $ }}:2380
{{- end }}
{{- end }}

{{/* What the pods of members and of backups have in common. */}}
{{- define "kvd.pod" -}}
automountServiceAccountToken: false
# The links of a service named kvd or etcd would be variables that look like options.
enableServiceLinks: false
securityContext: {{ toJson (.Values.podSecurityContext | default dict) }}
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- end }}

{{- define "kvd.container" -}}
image: {{ required "image is missing: push the image of `tools/dev image` to a registry, and add --set image=NAME:TAG" .Values.image | quote }}
resources: {{ toJson .Values.resources }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {{ toJson (.Values.securityContext | default dict) }}
{{- end }}

{{/* A pod that reads the volume of the first member, on its node, and so needs no credentials. Takes the context, a component and a command. */}}
{{- define "kvd.backupPod" -}}
{{- $component := index . 1 }}
{{- $command := index . 2 }}
{{- with first . }}
{{- $name := include "kvd.name" . -}}
metadata:
  labels: {{- include "kvd.labels" . | nindent 4 }}
    app.kubernetes.io/component: {{ $component }}
spec:
  {{- include "kvd.pod" . | nindent 2 }}
  restartPolicy: Never
  affinity:
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {statefulset.kubernetes.io/pod-name: {{ $name }}-0}
  containers:
    - name: backup
      {{- include "kvd.container" . | nindent 6 }}
      command: {{ $command }}
      env:
        - {name: KVSNAP_CONFIG, value: /settings/{{ $name }}-0}
        - {name: TMPDIR, value: /tmp}
      volumeMounts:
        - {name: data, mountPath: /data}
        - {name: backup, mountPath: /backup}
        - {name: settings, mountPath: /settings, readOnly: true}
        - {name: tmp, mountPath: /tmp}
        {{- if .Values.backup.rcloneSecret }}
        - {name: rclone, mountPath: /etc/kvd, readOnly: true}
        {{- end }}
  volumes:
    - {name: data, persistentVolumeClaim: {claimName: data-{{ $name }}-0}}
    - {name: backup, persistentVolumeClaim: {claimName: {{ quote .Values.backup.claim }}}}
    - {name: settings, secret: {secretName: {{ $name }}-backup}}
    - {name: tmp, emptyDir: {}}
    {{- with .Values.backup.rcloneSecret }}
    - {name: rclone, secret: {secretName: {{ quote . }}, defaultMode: 288}}  # 0440
    {{- end }}
{{- end }}
{{- end }}

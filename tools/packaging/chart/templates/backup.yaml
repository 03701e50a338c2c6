{{- $name := include "kvd.name" . }}
{{- $enabled := and .Values.backup.claim (not .Values.backup.restore) -}}
# Each member looks for settings under its own name. So the first one also reports a backup service that has never started.
# They can contain the credentials of a remote.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-backup
  labels: {{- include "kvd.labels" . | nindent 4 }}
stringData:
  {{ $name }}-0: |
    DATA_DIR=/data/kvd
    BACKUP_DIR={{ if $enabled }}/backup{{ else }}none{{ end }}
    {{- with .Values.backup.keepDays }}
    KEEP_DAYS={{ . }}
    {{- end }}
    {{- range $setting, $value := .Values.backup.settings }}
    {{- /* The service's own settings have one line, and a shell's rules apply between the quotes. */}}
    {{- if eq $setting "ENCRYPT_TO" }}
      {{- $value = regexReplaceAll "\\s*\n\\s*" (regexReplaceAll "(?m)^\\s*#.*$" $value "" | trim) "," }}
    {{- else if eq $setting "REMOTE" }}
      {{- $value = trim $value }}
    {{- end }}
    {{- printf "%s=\"%s\"" $setting (regexReplaceAll "[\"\\\\$`]" $value "\\${0}") | nindent 4 }}
    {{- end }}
{{- if $enabled }}
{{- $pod := include "kvd.backupPod" (list . "backup-service" "[kvsnap, serve, --until-member-stops]") }}
---
# The backup service. It ends when the first member stops, and the next job follows that member to its node. The pod of a Deployment
# would keep the member's volume attached to the old node.
apiVersion: batch/v1
kind: CronJob
metadata:
  # A CronJob does not update its running job, so another image or volume needs another name.
  name: {{ printf "%s-serve" $name | trunc 46 }}-{{ sha256sum $pod | trunc 5 }}
  labels: {{- include "kvd.labels" . | nindent 4 }}
spec:
  schedule: "* * * * *"
  startingDeadlineSeconds: 120
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 0
  jobTemplate:
    metadata:
      labels: {{- include "kvd.labels" . | nindent 8 }}
    spec:
      backoffLimit: 0
      ttlSecondsAfterFinished: 86400
      template: {{- $pod | nindent 8 }}
---
# An additional backup, by hand or at fixed times.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels: {{- include "kvd.labels" . | nindent 4 }}
spec:
  schedule: {{ .Values.backup.schedule | default "@daily" | quote }}
  suspend: {{ not .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      labels: {{- include "kvd.labels" . | nindent 8 }}
    spec:
      activeDeadlineSeconds: 3600
      ttlSecondsAfterFinished: 86400
      template: {{- include "kvd.backupPod" (list . "backup" "[kvsnap, backup]") | nindent 8 }}
{{- end }}

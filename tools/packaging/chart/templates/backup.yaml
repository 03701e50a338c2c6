{{- if and .Values.backup.claim (not .Values.backup.restore) }}
{{- $name := include "kvd.name" . -}}
# Reads the volume of the first member, on its node. The member confirms that its data is current, so this needs no credentials.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels: {{- include "kvd.labels" . | nindent 4 }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      labels: {{- include "kvd.labels" . | nindent 8 }}
    spec:
      activeDeadlineSeconds: 3600
      ttlSecondsAfterFinished: 86400
      template:
        metadata:
          labels: {{- include "kvd.labels" . | nindent 12 }}
        spec:
          {{- include "kvd.pod" . | nindent 10 }}
          restartPolicy: Never
          affinity:
            podAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/hostname
                  labelSelector:
                    matchLabels: {statefulset.kubernetes.io/pod-name: {{ $name }}-0}
          containers:
            - name: backup
              {{- include "kvd.container" . | nindent 14 }}
              command: [kvsnap, backup, /data/kvd, --to=/backup, --keep-days={{ .Values.backup.keepDays }}]
              volumeMounts:
                - {name: data, mountPath: /data}
                - {name: backup, mountPath: /backup}
                - {name: tmp, mountPath: /tmp}
          volumes:
            - {name: data, persistentVolumeClaim: {claimName: data-{{ $name }}-0}}
            - {name: backup, persistentVolumeClaim: {claimName: {{ quote .Values.backup.claim }}}}
            - {name: tmp, emptyDir: {}}
{{- end }}

{{- $scheme := include "kvd.scheme" . }}
{{- $old := int .Values.resizeFrom }}
{{- $grows := and .Release.IsUpgrade (gt $old 0) (gt (int .Values.replicas) $old) -}}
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
  {{- if and .Values.repair (include "kvd.podDownInRollout" .) }}
  updateStrategy:
    type: OnDelete
    {{- /* Helm removes rollingUpdate only if the previous chart has set it. Otherwise, it is the default of Kubernetes. */}}
    {{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "kvd.name" .) }}
    {{- if not (dig "metadata" "annotations" "kvd/checksum" "" $live.spec.template) }}
    rollingUpdate: null
    {{- end }}
  {{- else }}
  updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 0}}
  {{- end }}
  selector:
    matchLabels: {{- include "kvd.memberLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "kvd.memberLabels" . | nindent 8 }}
      annotations: {{ merge (dict "kvd/checksum" (include "kvd.podChecksum" .)) (.Values.podAnnotations | default dict) | toJson }}
    spec:
      {{- include "kvd.memberPod" . | nindent 6 }}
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

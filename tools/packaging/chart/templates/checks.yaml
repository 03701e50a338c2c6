{{- /* Refuses what would cost the cluster its quorum or its data. Without a connection to Kubernetes, `lookup` finds nothing. */}}
{{- $name := include "kvd.name" . }}
{{- if gt (len $name) 45 }}
  {{- fail (printf "the name %s has more than 45 characters, which is too long for the names of its jobs" $name) }}
{{- end }}
{{- if and .Values.backup.restore .Release.IsUpgrade }}
  {{- fail "backup.restore is for a new release with empty volumes; remove it, or uninstall this one and delete its volumes" }}
{{- end }}
{{- if and .Values.backup.restore (or (not .Values.backup.claim) (ne (int .Values.replicas) 1)) }}
  {{- fail "backup.restore needs backup.claim, the volume with the backups, and replicas=1; add the other members afterwards" }}
{{- end }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- $old := int (index .metadata.annotations "kvd/members") }}
  {{- $new := int $.Values.replicas }}
  {{- if and (ne $old $new) (or (ne $old (int $.Values.resizeFrom)) (not (has (sub $new $old | int) (list 1 -1)))) }}
    {{- $next := ternary (add1 $old) (sub $old 1) (gt $new $old) }}
    {{- $member := printf "%s-%d" $name (sub (max $old $next) 1) }}
    {{- $add := printf "add %s --promote --peer-urls %s://%s.%s:2380" $member (include "kvd.scheme" $) $member (include "kvd.domain" $) }}
    {{- $change := ternary $add (printf "remove %s" $member) (gt $new $old) }}
    {{- fail (printf "the cluster has %d members, which must be changed one at a time: run `kubectl -n %s exec %s-0 -- kvctl member %s`, and then upgrade with --set replicas=%d,resizeFrom=%d" $old $.Release.Namespace $name $change $next $old) }}
  {{- end }}
  {{- if ne (index .metadata.annotations "kvd/scheme") (include "kvd.scheme" $) }}
    {{- fail "TLS cannot be turned on or off while the cluster runs, as members with and without it cannot connect; restore a backup into a new release" }}
  {{- end }}
{{- end }}
{{- if not (or .Values.tlsSecret .Values.trustedNetwork) }}
  {{- fail "without TLS, every pod that can reach the members can read and change all data. For a new release, set tlsSecret to a secret with ca.crt, tls.crt and tls.key. If you trust all these pods, add --set trustedNetwork=true" }}
{{- end }}
{{- with and (not .Values.repair) (include "kvd.podDownInRollout" .) }}
  {{- fail (printf "the pod %s is not ready, and this upgrade would stop a second member. Repeat it when that pod is ready. If the pod needs the new values to start, add --set repair=true, which stops no running member" .) }}
{{- end }}

{{- $name := include "helios.name" . }}
{{- $shards := printf "--shards=%d" (int .Values.shards) }}
{{- /*
The reshard is a Job of the release, not a hook: a new shard's pods are ready only after it has
joined, and "helm upgrade --wait" would run a hook only after they are ready. A Job is immutable,
so its name has a hash of its spec. It also has the revision, so that each upgrade runs it again; tools
that only render the chart always see revision 1.
*/}}
{{- $args := list "reshard" "grow" $shards (printf "--standbys=%d" (int .Values.standbys)) }}
{{- if not (kindIs "invalid" .Values.reshard.maxMBPerSecond) }}
{{- $args = append $args (printf "--max-mb-per-second=%d" (int .Values.reshard.maxMBPerSecond)) }}
{{- end }}
{{- $this := dict "root" . "component" "reshard" "args" $args "retries" 10 }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-reshard-{{ .Release.Revision }}-{{ include "helios.jobSpec" $this | sha256sum | trunc 8 }}
  labels: {{- include "helios.labels" $this | nindent 4 }}
spec: {{- include "helios.jobSpec" $this | nindent 2 }}
{{- /*
The drain check stops an upgrade or a rollback before it removes a shard that is in use. An upgrade
skips it if Kubernetes shows that no shard would go, so that it can repair a cluster that is down.
A rollback cannot: its hooks were rendered with the old revision.
*/}}
{{- if ne (toString .Values.drainCheck) "false" }}
{{- $visible := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-shard-1" $name) }}
{{- $surplus := lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-shard-%d" $name (add1 .Values.shards)) }}
{{- $this = dict "root" . "component" "drain-check" "args" (list "reshard" "check" $shards) "retries" 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-drain-check
  labels: {{- include "helios.labels" $this | nindent 4 }}
  annotations:
    helm.sh/hook: {{ if or $surplus (not $visible) }}pre-upgrade,{{ end }}pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec: {{- include "helios.jobSpec" $this | nindent 2 }}
{{- end }}

{{- $name := include "helios.name" . }}
{{- $labels := merge (include "helios.labels" (dict "root" .) | fromYaml) (.Values.monitoring.labels | default dict) }}
{{- /* The alerts aggregate by job, so each release has its own. */}}
{{- $job := printf "%s/%s" .Release.Namespace $name }}
{{- if .Values.monitoring.podMonitor }}
{{- if not .Values.monitoring.allowFrom }}
{{- fail "monitoring.podMonitor needs monitoring.allowFrom: the networks from which Prometheus connects" }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
spec:
  selector:
    matchLabels: {{- include "helios.labels" (dict "root" .) | nindent 6 }}
    matchExpressions: {{- /* observers export no metrics */}}
      - {key: app.kubernetes.io/component, operator: In, values: [node, router]}
  podMetricsEndpoints:
    - port: http
      path: /metrics
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ quote $job }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if .Values.monitoring.prometheusRule }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
{{- /* The file is a link to deploy/monitoring/alerts.yml. */}}
spec: {{- .Files.Get "files/alerts.yml" | replace `job="helios"` (printf "job=%q" $job) | fromYaml | toYaml | nindent 2 }}
{{- end }}

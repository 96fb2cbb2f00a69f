{{- if not .Values.existingSecret }}
{{- /* The volumes outlive the release and are useless with other values, so the Secret is reused and kept. */}}
{{- $stored := (lookup "v1" "Secret" .Release.Namespace (include "helios.name" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "helios.name" . }}
  labels: {{- include "helios.labels" (dict "root" .) | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
type: Opaque
data:
  cluster-secret: {{ get $stored "cluster-secret" | default (randAlphaNum 48 | b64enc) | quote }}
  password: {{ get $stored "password" | default (randAlphaNum 24 | b64enc) | quote }}
{{- end }}

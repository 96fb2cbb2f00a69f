{{- /* A container that works on the repository. Takes root, values and args. */}}
{{- define "helios.backupContainer" -}}
{{- $backup := .root.Values.backup -}}
{{ include "helios.container" . }}
args: {{ concat .args (ternary (list) (list "--key-file=/key/key") (empty $backup.keySecret)) | toJson }}
env:
  {{- include "helios.jobEnv" .root | nindent 2 }}
  - {name: HELIOS_REPOSITORY, value: {{ $backup.s3.url | default "/backup/helios" | quote }}}
  {{- with $backup.s3.endpoint }}
  - {name: AWS_ENDPOINT_URL, value: {{ quote . }}}
  {{- end }}
  {{- if $backup.s3.caConfigMap }}
  - {name: SSL_CERT_FILE, value: /ca/ca.crt}
  {{- end }}
{{- with $backup.s3.credentialsSecret }}
envFrom:
  - secretRef: {name: {{ quote . }}}
{{- end }}
volumeMounts:
  - {name: tmp, mountPath: /tmp}
  {{- if $backup.existingClaim }}
  - {name: repository, mountPath: /backup}
  {{- end }}
  {{- if $backup.s3.caConfigMap }}
  - {name: ca, mountPath: /ca, readOnly: true}
  {{- end }}
  {{- if $backup.keySecret }}
  - {name: key, mountPath: /key, readOnly: true}
  {{- end }}
{{- end }}

{{- $backup := .Values.backup }}
{{- if $backup.enabled }}
{{- if eq (empty $backup.existingClaim) (empty $backup.s3.url) }}
{{- fail "backup.enabled needs exactly one of backup.existingClaim and backup.s3.url" }}
{{- end }}
{{- if and $backup.s3.url (not $backup.s3.credentialsSecret) }}
{{- fail "backup.s3.url needs backup.s3.credentialsSecret" }}
{{- end }}
{{- if and $backup.s3.url (not $backup.s3.caConfigMap) (not (hasPrefix "http://" $backup.s3.endpoint)) }}
{{- fail "S3 over HTTPS needs backup.s3.caConfigMap: the image has no CA certificates" }}
{{- end }}
{{- $this := dict "root" . "component" "backup" "values" .Values.job }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "helios.name" . }}-backup
  labels: {{- include "helios.labels" $this | nindent 4 }}
spec:
  schedule: {{ $backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      activeDeadlineSeconds: {{ int ($backup.deadlineSeconds | default 72000) }} {{- /* a stuck pod would stop all later backups */}}
      template:
        metadata:
          labels: {{- include "helios.labels" $this | nindent 12 }}
        spec:
          restartPolicy: Never
          {{- include "helios.pod" $this | nindent 10 }}
          initContainers: {{- /* so that only a successful backup is followed by pruning */}}
            - name: backup
              {{- include "helios.backupContainer" (set $this "args" (list "backup")) | nindent 14 }}
          containers:
            - name: prune
              {{- include "helios.backupContainer" (set $this "args" (list "backup" "prune" (printf "--keep=%s" $backup.keep))) | nindent 14 }}
          volumes:
            - {name: tmp, emptyDir: {}}
            {{- with $backup.existingClaim }}
            - {name: repository, persistentVolumeClaim: {claimName: {{ quote . }}}}
            {{- end }}
            {{- with $backup.s3.caConfigMap }}
            - {name: ca, configMap: {name: {{ quote . }}}}
            {{- end }}
            {{- with $backup.keySecret }}
            - {name: key, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
            {{- end }}
{{- end }}

{{/* The prefix of object names. 40 characters leave room for the suffixes that Kubernetes adds to a StatefulSet's name. */}}
{{- define "helios.name" -}}
{{- $name := .Values.fullnameOverride | default (ternary .Release.Name (printf "%s-helios" .Release.Name) (contains "helios" .Release.Name)) -}}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$" $name) -}}
{{- fail (printf "the name %q must begin with a letter, and have at most 40 lower-case letters, digits and hyphens: set fullnameOverride" $name) -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{- define "helios.secretName" -}}
{{ .Values.existingSecret | default (include "helios.name" .) }}
{{- end }}

{{- define "helios.nodeDomain" -}}
{{ include "helios.name" . }}-node.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "helios.observerDomain" -}}
{{ include "helios.name" . }}-observer.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The addresses of all observers, separated by commas. */}}
{{- define "helios.observers" -}}
{{- range $i := until (int .Values.observer.replicas) -}}
{{ if $i }},{{ end }}{{ include "helios.name" $ }}-observer-{{ $i }}.{{ include "helios.observerDomain" $ }}:7400
{{- end -}}
{{- end }}

{{/* Takes root, and optionally component and shard. Selectors are immutable, so it has no version. */}}
{{- define "helios.labels" -}}
app.kubernetes.io/name: helios
app.kubernetes.io/instance: {{ .root.Release.Name | quote }}
{{- with .component }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- with .shard }}
helios-shard: {{ . | quote }}
{{- end }}
{{- end }}

{{/* What all pods have. Takes root, and values: the component's section. */}}
{{- define "helios.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false {{- /* their variables would begin with HELIOS_, as those of flags do */}}
securityContext:
  runAsNonRoot: true
  runAsUser: {{ int .root.Values.userID }}
  runAsGroup: {{ int .root.Values.userID }}
  fsGroup: {{ int .root.Values.userID }}
  {{- /* The default policy opens the generated private keys to the group at each mount, and Helios then refuses them. */}}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .root.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . | quote }}
  {{- end }}
{{- end }}
{{- with .values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- end }}

{{/* What all containers have. Takes root and values. */}}
{{- define "helios.container" -}}
{{- $image := .root.Values.image -}}
image: {{ printf "%s:%s" (required "image.repository is required: build the image from deploy/Dockerfile, and push it" $image.repository) (required "image.tag is required" $image.tag) | quote }}
imagePullPolicy: {{ $image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- with .values.resources }}
resources: {{ toJson . }}
{{- end }}
{{- end }}

{{/* The environment of observers, nodes and routers. Takes root and values. */}}
{{- define "helios.serverEnv" -}}
- name: HELIOS_CLUSTER_SECRET
  valueFrom: {secretKeyRef: {name: {{ include "helios.secretName" .root | quote }}, key: cluster-secret}}
- name: HELIOS_DATA_DIR
  value: /data/helios {{- /* the volume's root belongs to Kubernetes, and may hold lost+found */}}
{{- with .root.Values.monitoring.allowFrom }}
- name: HELIOS_HTTP_ALLOW
  value: {{ join "," . | quote }}
{{- end }}
{{- range $name, $value := .values.env }}
- name: {{ $name | quote }}
  value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
{{- end }}
{{- end }}

{{/* The environment of the operator's commands. Takes root and address. The password stays out of the URL, where it would need escaping. */}}
{{- define "helios.clientEnv" -}}
- name: HELIOS_URL
  value: postgres://helios@{{ .address }}/heliosdb?sslmode=require
- name: PGPASSWORD
  valueFrom: {secretKeyRef: {name: {{ include "helios.secretName" .root | quote }}, key: password}}
{{- end }}

{{- define "helios.jobEnv" -}}
{{ include "helios.clientEnv" (dict "root" . "address" (printf "%s.%s.svc.%s:%d" (include "helios.name" .) .Release.Namespace .Values.clusterDomain (int .Values.service.port))) }}
{{- end }}

{{/*
Takes path, that of the readiness probe, and named, which is true if peers find the pod by its DNS name.
A process opens its HTTP port only after it has found the observers and replayed its log, so it gets an hour to start.
Cluster DNS commonly caches a replaced pod's old address for 30 seconds. A named pod stays unready for longer, so
that a rolling update does not hand over to a pod that its peers cannot reach.
*/}}
{{- define "helios.probes" -}}
startupProbe:
  httpGet: {path: /health, port: http}
  periodSeconds: 2
  timeoutSeconds: 5
  failureThreshold: 1800
livenessProbe:
  httpGet: {path: /health, port: http}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
readinessProbe:
  httpGet: {path: {{ quote .path }}, port: http}
  {{- if .named }}
  initialDelaySeconds: 40
  {{- end }}
  periodSeconds: 2
  timeoutSeconds: 5
  failureThreshold: 2
{{- end }}

{{/* A rolling update of a Parallel StatefulSet stops a pod although a lower one is unready. This hook keeps a pod running while it is needed. */}}
{{- define "helios.awaitSuccessor" -}}
lifecycle:
  preStop:
    httpGet: {path: "/dispensable?wait", port: http}
{{- end }}

{{/* How long a stopping node or observer may wait and hand over. The default serves "helm upgrade --reuse-values" from an earlier chart. */}}
{{- define "helios.gracePeriod" -}}
terminationGracePeriodSeconds: {{ int (.Values.stopGraceSeconds | default 600) }}
{{- end }}

{{/* Keeps the pods with the same labels apart. Takes what helios.labels takes, and optionally mode. */}}
{{- define "helios.antiAffinity" -}}
{{- $term := dict "topologyKey" .root.Values.antiAffinity.topologyKey "labelSelector" (dict "matchLabels" (include "helios.labels" . | fromYaml)) -}}
affinity:
  podAntiAffinity:
    {{- if eq (.mode | default .root.Values.antiAffinity.mode) "required" }}
    requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $term }}]
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ toJson $term }}}]
    {{- end }}
{{- end }}

{{/* Takes a storage section. */}}
{{- define "helios.claimTemplates" -}}
volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      resources: {requests: {storage: {{ .size | quote }}}}
      {{- with .className }}
      storageClassName: {{ . | quote }}
      {{- end }}
{{- end }}

{{/* Takes what helios.labels takes, and name. */}}
{{- define "helios.disruptionBudget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .name }}
  labels: {{- include "helios.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow {{- /* or a shard without a ready pod would block the drain of its machines */}}
  selector:
    matchLabels: {{- include "helios.labels" . | nindent 6 }}
{{- end }}

{{/* The Service that gives a component's pods their names. Takes root and component. */}}
{{- define "helios.headlessService" -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "helios.name" .root }}-{{ .component }}
  labels: {{- include "helios.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true {{- /* the pods need one another to become ready */}}
  selector: {{- include "helios.labels" . | nindent 4 }}
  ports:
    - {name: http, port: 8080}
{{- end }}

{{/* The spec of a Job that runs one command. Takes root, component, args and retries. Exit code 3 is a verdict, which no retry changes. */}}
{{- define "helios.jobSpec" -}}
{{- $job := dict "root" .root "values" .root.Values.job -}}
backoffLimit: {{ .retries }}
podFailurePolicy:
  rules:
    - action: Ignore
      onPodConditions: [{type: DisruptionTarget, status: "True"}]
    - action: FailJob
      onExitCodes: {operator: In, values: [3]}
template:
  metadata:
    labels: {{- include "helios.labels" . | nindent 6 }}
  spec:
    restartPolicy: Never
    {{- include "helios.pod" $job | nindent 4 }}
    containers:
      - name: helios
        {{- include "helios.container" $job | nindent 8 }}
        args: {{ toJson .args }}
        env: {{- include "helios.jobEnv" .root | nindent 10 }}
{{- end }}

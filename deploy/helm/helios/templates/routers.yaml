{{- /* The part of the cluster file whose change restarts the routers. Its list of shards is read only to create the cluster. */}}
{{- define "helios.routerSettings" -}}
cluster: helios
listen: 0.0.0.0:5432
http: 0.0.0.0:8080
observers: {{ include "helios.observers" . | splitList "," | toJson }}
default_strategy: {{ .Values.router.defaultStrategy }}
strict_zones: true
{{- if .Values.router.tlsSecret }}
tls: {cert: /tls/tls.crt, key: /tls/tls.key}
{{- end }}
{{- end }}

{{- $name := printf "%s-router" (include "helios.name" .) }}
{{- $this := dict "root" . "component" "router" "name" $name "values" .Values.router "mode" "preferred" }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "helios.labels" $this | nindent 4 }}
data:
  cluster.yaml: |
    {{- include "helios.routerSettings" . | nindent 4 }}
    shards:
      {{- range $shard := untilStep 1 (int (add1 .Values.shards)) 1 }}
      - id: {{ $shard }}
        nodes:
          {{- range $i := until (int (add1 $.Values.standbys)) }}
          {{- $pod := printf "%s-shard-%d-%d" (include "helios.name" $) $shard $i }}
          {{- $host := printf "%s.%s" $pod (include "helios.nodeDomain" $) }}
          - {id: {{ $pod }}, sql: "{{ $host }}:5432", native: "{{ $host }}:5433"}
          {{- end }}
      {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "helios.name" . }}
  labels: {{- include "helios.labels" $this | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "helios.labels" $this | nindent 4 }}
  ports:
    - {name: sql, port: {{ int .Values.service.port }}, targetPort: sql}
---
{{ include "helios.disruptionBudget" $this }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- include "helios.labels" $this | nindent 4 }}
spec:
  replicas: {{ int .Values.router.replicas }}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {{- include "helios.labels" $this | nindent 6 }}
  template:
    metadata:
      labels: {{- include "helios.labels" $this | nindent 8 }}
      annotations:
        checksum/settings: {{ include "helios.routerSettings" . | sha256sum | quote }}
    spec:
      {{- include "helios.pod" $this | nindent 6 }}
      {{- include "helios.antiAffinity" $this | nindent 6 }}
      containers:
        - name: helios
          {{- include "helios.container" $this | nindent 10 }}
          args:
            - router
            - --config=/config/cluster.yaml
            - --advertise=$(POD_IP) {{- /* a Deployment's pods have no DNS names */}}
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            {{- include "helios.serverEnv" $this | nindent 12 }}
            {{- /* for the commands that an operator runs with kubectl exec */}}
            {{- include "helios.clientEnv" (dict "root" . "address" "127.0.0.1:5432") | nindent 12 }}
          ports:
            - {name: sql, containerPort: 5432}
            - {name: http, containerPort: 8080}
          {{- /* A router opens its HTTP port after its SQL port. /ready would fail on all routers while one shard is down. */}}
          {{- include "helios.probes" (dict "path" "/health") | nindent 10 }}
          {{- /* The Service drops a pod only after it has begun to stop. The image has no shell, and older versions cannot sleep without one. */}}
          {{- if semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version }}
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          {{- end }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: config, mountPath: /config, readOnly: true}
            {{- if .Values.router.tlsSecret }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
      volumes:
        - {name: data, emptyDir: {}}
        - {name: config, configMap: {name: {{ $name }}}}
        {{- with .Values.router.tlsSecret }}
        - {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}

{{- $name := printf "%s-observer" (include "helios.name" .) }}
{{- $this := dict "root" . "component" "observer" "name" $name "values" .Values.observer }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $members := get (.metadata.annotations | default dict) "helios-observers" }}
{{- if and $members (ne $members (toString $.Values.observer.replicas)) }}
{{- fail (printf "observer.replicas must stay %s: the chart cannot change the members of the control store" $members) }}
{{- end }}
{{- end }}
{{ include "helios.headlessService" $this }}
---
{{ include "helios.disruptionBudget" $this }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "helios.labels" $this | nindent 4 }}
  annotations:
    helios-observers: {{ .Values.observer.replicas | quote }}
spec:
  serviceName: {{ $name }}
  replicas: {{ int .Values.observer.replicas }}
  podManagementPolicy: Parallel {{- /* none is ready before a majority runs */}}
  selector:
    matchLabels: {{- include "helios.labels" $this | nindent 6 }}
  {{- include "helios.claimTemplates" .Values.observer.storage | nindent 2 }}
  template:
    metadata:
      labels: {{- include "helios.labels" $this | nindent 8 }}
    spec:
      {{- include "helios.pod" $this | nindent 6 }}
      {{- include "helios.antiAffinity" $this | nindent 6 }}
      {{- include "helios.gracePeriod" $ | nindent 6 }}
      containers:
        - name: helios
          {{- include "helios.container" $this | nindent 10 }}
          args:
            - server
            - --ha-mode=observer
            - --node-id=$(POD_NAME)
            - --advertise=$(POD_NAME).{{ include "helios.observerDomain" . }}
            - --observers={{ include "helios.observers" . }}
            - --ha-bind=0.0.0.0:7400
            - --http=0.0.0.0:8080
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- include "helios.serverEnv" $this | nindent 12 }}
          ports:
            - {name: store, containerPort: 7400}
            - {name: peers, containerPort: 7401}
            - {name: http, containerPort: 8080}
          {{- include "helios.probes" (dict "path" "/ready" "named" true) | nindent 10 }}
          {{- include "helios.awaitSuccessor" $ | nindent 10 }}
          volumeMounts:
            - {name: data, mountPath: /data}

{{ include "helios.headlessService" (dict "root" . "component" "node") }}
{{- /* A shard is one StatefulSet, so that a rolling update restarts one of its nodes at a time. */}}
{{- range $shard := untilStep 1 (int (add1 .Values.shards)) 1 }}
{{- $name := printf "%s-shard-%d" (include "helios.name" $) $shard }}
{{- $this := dict "root" $ "component" "node" "shard" $shard "name" $name "values" $.Values.node }}
---
{{ include "helios.disruptionBudget" $this }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "helios.labels" $this | nindent 4 }}
spec:
  serviceName: {{ include "helios.name" $ }}-node
  replicas: {{ add1 $.Values.standbys }}
  podManagementPolicy: Parallel {{- /* after a failover, pod 0 is not ready before another pod runs */}}
  selector:
    matchLabels: {{- include "helios.labels" $this | nindent 6 }}
  {{- include "helios.claimTemplates" $.Values.node.storage | nindent 2 }}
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
            - --shard={{ $shard }}
            - --first-primary={{ $name }}-0
            - --node-id=$(POD_NAME)
            - --advertise=$(POD_NAME).{{ include "helios.nodeDomain" $ }}
            - --observers={{ include "helios.observers" $ }}
            - --ha-profile={{ $.Values.node.haProfile }}
            - --listen=0.0.0.0:5432
            - --ha-bind=0.0.0.0:5433
            - --http=0.0.0.0:8080
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: HELIOS_PASSWORD
              valueFrom: {secretKeyRef: {name: {{ include "helios.secretName" $ | quote }}, key: password}}
            {{- include "helios.serverEnv" $this | nindent 12 }}
          ports:
            - {name: sql, containerPort: 5432}
            - {name: replication, containerPort: 5433}
            - {name: http, containerPort: 8080}
          {{- include "helios.probes" (dict "path" "/ready?synced" "named" true) | nindent 10 }}
          {{- include "helios.awaitSuccessor" $ | nindent 10 }}
          volumeMounts:
            - {name: data, mountPath: /data}
{{- end }}

{{- $name := include "gracchus.name" . -}}
{{- $selector := include "gracchus.selector" (list . "node") -}}
{{- $dirs := list -}}
{{- range until (int .Values.storage.logDirs) -}}
{{- $dirs = append $dirs (printf "/var/lib/gracchus/%d/logs" .) -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "gracchus.labels" (list . "node") | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicas }}
  # No node is ready before the others have started.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- $selector | nindent 6 }}
  template:
    metadata:
      labels: {{- merge (fromYaml $selector) (.Values.podLabels | default dict) | toYaml | nindent 8 }}
      annotations:
        checksum/config: {{ print (include "gracchus.serverProperties" .) (.Files.Get "scripts/start.sh") | sha256sum }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "gracchus.pod" . | nindent 6 }}
      # The wait before the stop, and five minutes for the controlled shutdown.
      terminationGracePeriodSeconds: {{ add .Values.restartWaitSeconds 300 }}
      affinity:
        {{- if .Values.affinity }}
        {{- toYaml .Values.affinity | nindent 8 }}
        {{- else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- $selector | nindent 20 }}
        {{- end }}
      {{- if .Values.zones.enabled }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {{- $selector | nindent 14 }}
      {{- end }}
      containers:
        - name: gracchus
          {{- include "gracchus.container" . | nindent 10 }}
          command: [bash, /etc/gracchus/start.sh]
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: NODES_DOMAIN, value: {{ include "gracchus.nodesDomain" . }} }
            - { name: CONTROLLERS, value: {{ .Values.controllers | quote }} }
            - { name: CLUSTER_ID, value: {{ include "gracchus.clusterId" . | quote }} }
            # Not in the ConfigMap, which would change even though Kubernetes rejects a change of the claims.
            - { name: KAFKA_LOG_DIRS, value: {{ join "," $dirs | quote }} }
            - { name: GRACCHUS_COMMAND_CONFIG, value: /etc/gracchus/admin.properties }
            {{- if .Values.zones.enabled }}
            - { name: ZONE, valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } } }
            {{- end }}
            {{- with .Values.external }}
            {{- if .enabled }}
            {{- if .host }}
            - { name: EXTERNAL_HOST, value: {{ quote .host }} }
            {{- else }}
            - { name: EXTERNAL_HOST, valueFrom: { fieldRef: { fieldPath: status.hostIP } } }
            {{- end }}
            {{- if eq .type "NodePort" }}
            - { name: FIRST_NODE_PORT, value: {{ quote .firstNodePort }} }
            {{- else }}
            - { name: EXTERNAL_PORT, value: {{ quote .port }} }
            {{- end }}
            {{- end }}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - { name: internal, containerPort: 9091 }
            - { name: client, containerPort: 9092 }
            - { name: controller, containerPort: 9093 }
            - { name: external, containerPort: 9094 }
            - { name: http, containerPort: 8080 }
          # A new node 0 serves nothing until all other pods run. A restart after these ten minutes loses nothing.
          startupProbe:
            httpGet: { path: /livez, port: http }
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: { path: /livez, port: http }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http }
            periodSeconds: 5
            timeoutSeconds: 5
          lifecycle:
            preStop:
              httpGet: { path: "/can-restart?wait={{ .Values.restartWaitSeconds }}&allow-unavoidable", port: http }
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            {{- include "gracchus.mounts" . | nindent 12 }}
            {{- range until (int .Values.storage.logDirs) }}
            - { name: data-{{ . }}, mountPath: /var/lib/gracchus/{{ . }} }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        {{- include "gracchus.volumes" . | nindent 8 }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    {{- range until (int .Values.storage.logDirs) }}
    - metadata: { name: data-{{ . }} }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: {{ quote $.Values.storage.size }} } }
        {{- with $.Values.storage.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
    {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- include "gracchus.labels" (list . "node") | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- $selector | nindent 6 }}

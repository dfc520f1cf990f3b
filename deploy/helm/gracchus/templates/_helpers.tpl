{{/* Short enough for the suffixes of pods, Services and revision labels. */}}
{{- define "gracchus.name" -}}
{{- $derived := ternary .Release.Name (printf "%s-gracchus" .Release.Name) (contains "gracchus" .Release.Name) -}}
{{- .Values.fullnameOverride | default $derived | trunc 45 | trimSuffix "-" -}}
{{- end -}}

{{- define "gracchus.domain" -}}
{{- printf "%s.svc.%s" .Release.Namespace .Values.clusterDomain -}}
{{- end -}}

{{- define "gracchus.bootstrapHost" -}}
{{- printf "%s.%s" (include "gracchus.name" .) (include "gracchus.domain" .) -}}
{{- end -}}

{{- define "gracchus.nodesDomain" -}}
{{- printf "%s-nodes.%s" (include "gracchus.name" .) (include "gracchus.domain" .) -}}
{{- end -}}

{{/* A hash instead of a random value, so that `helm template` and a reinstallation over kept claims give the same id. */}}
{{- define "gracchus.clusterId" -}}
{{- $hash := printf "%s/%s" .Release.Namespace .Release.Name | sha256sum | trunc 16 | b64enc | trimSuffix "==" -}}
{{- .Values.clusterId | default $hash -}}
{{- end -}}

{{- define "gracchus.protocol" -}}
{{- if .Values.sasl.secretName }}SASL_SSL{{ else if .Values.tls.secretName }}SSL{{ else }}PLAINTEXT{{ end -}}
{{- end -}}

{{- define "gracchus.replicationFactor" -}}
{{- min 3 .Values.replicas -}}
{{- end -}}

{{/* These two take a list of the root context and a component. */}}
{{- define "gracchus.selector" -}}
app.kubernetes.io/name: gracchus
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end -}}

{{- define "gracchus.labels" -}}
{{ include "gracchus.selector" . }}
app.kubernetes.io/version: {{ (first .).Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ (first .).Release.Service }}
{{- end -}}

{{/* A map as a properties file. Helm reads every number as a float, which toJson prints without an exponent. */}}
{{- define "gracchus.properties" -}}
{{- range $key, $value := . -}}
{{- if and (kindIs "float64" $value) (ge (maxf $value (mulf $value -1)) 9007199254740992.0) -}}
{{- fail (printf "Helm rounds numbers as large as that of %s; put it in quotes" $key) -}}
{{- end -}}
{{- $text := ternary (toString $value) (toJson $value) (kindIs "string" $value) -}}
{{ $key }}={{ if regexMatch "^[ \t]" $text }}\{{ end }}{{ $text | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" }}
{{ end -}}
{{- end -}}

{{/* What all pods have in common. Service links would set KAFKA_* variables for a Service of that name. */}}
{{- define "gracchus.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  {{- $defaults := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
  {{- mergeOverwrite $defaults (.Values.podSecurityContext | default dict) | toYaml | nindent 2 }}
{{- range $key := list "serviceAccountName" "priorityClassName" }}
{{- with get $.Values $key }}
{{ $key }}: {{ quote . }}
{{- end }}
{{- end }}
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- end -}}

{{- define "gracchus.unprivileged" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end -}}

{{- define "gracchus.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
{{ include "gracchus.unprivileged" . }}
{{- end -}}

{{- define "gracchus.volumes" -}}
- name: config
  # Argo CD runs the pre-upgrade hook before the first installation too.
  configMap: { name: {{ include "gracchus.name" . }}, optional: true }
{{- with .Values.tls.secretName }}
- name: tls
  secret: { secretName: {{ quote . }} }
{{- end }}
{{- with .Values.sasl.secretName }}
- name: users
  secret: { secretName: {{ quote . }} }
{{- end }}
{{- end -}}

{{- define "gracchus.mounts" -}}
- { name: config, mountPath: /etc/gracchus }
{{- if .Values.tls.secretName }}
- { name: tls, mountPath: /etc/gracchus-tls }
{{- end }}
{{- if .Values.sasl.secretName }}
- { name: users, mountPath: /etc/gracchus-users }
{{- end }}
{{- end -}}

{{/* The spec of a pod that runs a command with the nodes' credentials. It takes a list of the root context and the command. */}}
{{- define "gracchus.toolPod" -}}
{{- $ := first . -}}
restartPolicy: Never
{{ include "gracchus.pod" $ }}
containers:
  - name: gracchus
    {{- include "gracchus.container" $ | nindent 4 }}
    command: {{ toJson (last .) }}
    env:
      - { name: GRACCHUS_COMMAND_CONFIG, value: /etc/gracchus/admin.properties }
      - { name: REPLICAS, value: {{ $.Values.replicas | quote }} }
      - { name: CONTROLLERS, value: {{ $.Values.controllers | quote }} }
    volumeMounts:
      {{- include "gracchus.mounts" $ | nindent 6 }}
volumes:
  {{- include "gracchus.volumes" $ | nindent 2 }}
{{- end -}}

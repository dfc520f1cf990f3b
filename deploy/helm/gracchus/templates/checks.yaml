{{- /* What values.schema.json cannot say clearly. */ -}}
{{- if gt (int .Values.controllers) (int .Values.replicas) }}
{{- $fitting := sub .Values.replicas (mod (add1 .Values.replicas) 2) }}
{{- fail (printf "controllers (%v) exceeds replicas (%v); set controllers=%v" .Values.controllers .Values.replicas $fitting) }}
{{- end }}
{{- if not (regexMatch "^[a-z][a-z0-9-]*$" (include "gracchus.name" .)) }}
{{- fail (printf "%s cannot name a Service; set fullnameOverride to lower-case letters, digits and dashes, starting with a letter" (include "gracchus.name" .)) }}
{{- end }}
{{- if and .Values.sasl.secretName (hasKey .Values.config "super.users") }}
{{- fail "config may not set super.users, which would revoke the nodes' own rights; set sasl.superUsers" }}
{{- end }}
{{- if and .Values.sasl.secretName (not .Values.tls.secretName) }}
{{- fail "sasl.secretName requires tls.secretName: the nodes would send their password unencrypted" }}
{{- end }}
{{- with .Values.external }}
{{- if and .enabled (not $.Values.sasl.secretName) (not .insecure) }}
{{- fail "external.enabled would let anyone use the cluster; set sasl.secretName, or external.insecure" }}
{{- end }}
{{- if and .enabled (eq .type "LoadBalancer") (not (contains "{id}" .host)) }}
{{- fail "external.host must name each broker's load balancer, as in kafka-{id}.example.com" }}
{{- end }}
{{- if and .enabled (eq .type "NodePort") (gt (add .firstNodePort $.Values.replicas) 65536) }}
{{- fail "external.firstNodePort leaves no port for the last broker" }}
{{- end }}
{{- end }}
{{- range list "node.id" "broker.id" "process.roles" "listeners" "advertised.listeners" "log.dirs" "log.dir" "metadata.log.dir" "controller.quorum.voters" "http.listener" }}
{{- if hasKey $.Values.config . }}
{{- fail (printf "config may not set %s: the chart manages it" .) }}
{{- end }}
{{- end }}

{{/* A template that takes a part gets the result of relmq.part, with the top context as `top`. */}}

{{/* Short enough for the name of a CronJob. */}}
{{- define "relmq.name" -}}
{{ contains "relmq" .Release.Name | ternary .Release.Name (print .Release.Name "-relmq") | trunc 45 | trimSuffix "-" }}
{{- end }}

{{/* Takes the top context and a part's name. */}}
{{- define "relmq.labels" -}}
app.kubernetes.io/name: relmq
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* Takes the same. Returns the common values with those of the part over them. */}}
{{- define "relmq.part" -}}
{{- $values := (first .).Values }}
{{- mergeOverwrite (deepCopy $values.common) (get $values (last .)) (dict "name" (last .)) | toYaml }}
{{- end }}

{{/* Takes a part, a section, a key and its default. As in relmq, a variable goes before the file. */}}
{{- define "relmq.setting" -}}
{{- $part := first . }}
{{- get $part.env (printf "RELMQ_%s_%s" (index . 1) (index . 2) | upper)
  | default (dig (index . 1) (index . 2) (last .) $part.top.Values.config) }}
{{- end }}

{{/* Takes a part and a section. The 15 s are for closing connections and ending handlers. */}}
{{- define "relmq.grace" -}}
{{- $timeout := include "relmq.setting" (concat . (list "shutdown_timeout" "30s")) }}
{{- $units := dict "s" 1000 "m" 60000 "h" 3600000 "d" 86400000 "w" 604800000 }}
{{- $error := printf "%s.shutdown_timeout: %s is no duration such as 30s" (last .) $timeout }}
{{- if not (regexMatch "^ *([0-9]+([.][0-9]+)? *[a-z]+ *)+$" $timeout) }}{{ fail $error }}{{ end }}
{{- $ms := 0.0 }}
{{- range regexFindAll "[0-9.]+ *[a-z]+" $timeout -1 }}
{{- $name := regexFind "[a-z]+" . }}
{{- $unit := ternary 1 (get $units (trunc 1 $name)) (regexMatch "^(ms|milli)" $name) | required $error }}
{{- $ms = addf $ms (mulf (regexFind "[0-9.]+" . | float64) $unit) }}
{{- end }}
{{- div (int64 $ms) 1000 | add 15 }}
{{- end }}

{{/* Not empty if the configuration has work for a consumer. */}}
{{- define "relmq.consumes" -}}
{{ if or (dig "consumer" "queues" list .Values.config) .Values.config.sagas }}yes{{ end }}
{{- end }}

{{/* Not empty if Prometheus or KEDA must log in with the secret of services, because the password allows actions. */}}
{{- define "relmq.scrapesWithSecret" -}}
{{- $serve := set (include "relmq.part" (list . "serve") | fromYaml) "top" . }}
{{- $acts := false }}
{{- range list .Values.secrets.RELMQ_SERVE_ACTIONS (include "relmq.setting" (list $serve "serve" "actions" false)) }}
{{- $acts = or $acts (has (toString . | lower) (list "true" "1")) }}
{{- end }}
{{- if and $acts (or .Values.monitoring.serviceMonitor (.Values.autoscaling).enabled) }}yes{{ end }}
{{- end }}

{{/* The Secret from which serve gets its variables. */}}
{{- define "relmq.serveSecret" -}}
{{ .Values.serve.existingSecret | default .Values.common.existingSecret | default (include "relmq.name" .) | quote }}
{{- end }}

{{/* serve answers only to the host names that it knows, so it gets those of its Service. */}}
{{- define "relmq.config" -}}
{{- $short := print (include "relmq.name" .) "-serve" }}
{{- $long := print $short "." .Release.Namespace }}
{{- $names := list $short $long (print $long ".svc") (print $long ".svc.cluster.local") }}
{{- $serve := dict "names" (concat (dig "serve" "names" list .Values.config) $names) }}
{{- $more := dict "serve" $serve }}
{{- if and (.Values.autoscaling).enabled (not (.Values.autoscaling).minReplicas) }}
{{- $_ := set $more "alerts" (dict "scaled_to_zero" true) }}
{{- end }}
{{- mergeOverwrite (deepCopy .Values.config) $more | toPrettyJson }}
{{- end }}

{{/* Takes the top context and the metadata. */}}
{{- define "relmq.inputs" -}}
apiVersion: v1
kind: ConfigMap
metadata: {{- last . | toYaml | nindent 2 }}
data:
  relmq.json: | {{- include "relmq.config" (first .) | nindent 4 }}
{{- with (first .).Values.secrets }}
---
apiVersion: v1
kind: Secret
metadata: {{- last $ | toYaml | nindent 2 }}
data:
  {{- range $name, $value := . }}
  {{ $name }}: {{ b64enc $value | quote }}
  {{- end }}
{{- end }}
{{- end }}

{{/* Takes a part with `command`, and `inputs`, the name of its ConfigMap and Secret. */}}
{{- define "relmq.container" -}}
name: {{ .name }}
image: {{ required "common.image: name the image that you have built and pushed" .image | quote }}
command: {{ toJson .command }}
{{- if or .existingSecret .top.Values.secrets }}
envFrom: [secretRef: {name: {{ .existingSecret | default .inputs | quote }}}]
{{- end }}
env:
  {{- range $name, $value := .env }}
  {{- if kindIs "map" $value }}
  - {{ merge (dict "name" $name) $value | toJson }}
  {{- else if not (kindIs "invalid" $value) }}
  - {name: {{ quote $name }}, value: {{ kindIs "string" $value | ternary $value (toJson $value) | toJson }}}
  {{- end }}
  {{- end }}
resources: {{ toJson .resources }}
securityContext: {readOnlyRootFilesystem: true, allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
terminationMessagePolicy: FallbackToLogsOnError
volumeMounts:
  - {name: config, mountPath: /etc/relmq, readOnly: true}
  - {name: tmp, mountPath: /tmp}
  - {name: var-tmp, mountPath: /var/tmp}
  {{- range .volumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{- define "relmq.spec" -}}
automountServiceAccountToken: false
enableServiceLinks: false {{/* their variables would have names like ours */}}
securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
containers: [{{ mergeOverwrite (include "relmq.container" . | fromYaml) .container | toJson }}]
volumes:
  - {name: config, configMap: {name: {{ .inputs }}}}
  - {name: tmp, emptyDir: {}}
  - {name: var-tmp, emptyDir: {}}
  {{- range .volumes }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{/* Takes a part, and what its kind of workload adds to it, as YAML. The user's values go before the additions. */}}
{{- define "relmq.pod" -}}
{{- $part := mergeOverwrite (last . | fromYaml) (first .) }}
{{- $labels := include "relmq.labels" (list $part.top $part.name) | fromYaml }}
{{- dict "metadata" (dict "labels" (merge $labels $part.labels) "annotations" $part.annotations)
  "spec" (mergeOverwrite (include "relmq.spec" $part | fromYaml) $part.pod) | toYaml }}
{{- end }}

{{- define "relmq.daemon" -}}
inputs: {{ include "relmq.name" .top }}
annotations: # a change restarts the pods
  checksum/inputs: {{ include "relmq.inputs" (list .top dict) | sha256sum | quote }}
env:
  RELMQ_PROBES_HOST: {valueFrom: {fieldRef: {fieldPath: status.podIP}}}
  {{- $probes := include "relmq.setting" (list . "probes" "port" 9473) }}
  RELMQ_PROBES_PORT: {{ $probes }}
  {{- if and (eq .name "serve") (include "relmq.scrapesWithSecret" .top) }}
  # If the Secret lacks this key, the rollout stops and names it. Otherwise only the scrapes would fail.
  RELMQ_SERVE_SECRET:
    valueFrom: {secretKeyRef: {name: {{ include "relmq.serveSecret" .top }}, key: RELMQ_SERVE_SECRET}}
  {{- end }}
container:
  ports:
    - {name: probes, containerPort: {{ $probes }}}
    {{- if eq .name "serve" }}
    - {name: http, containerPort: {{ include "relmq.setting" (list . "serve" "port" 9472) }}}
    {{- end }}
  livenessProbe: {httpGet: {path: /live, port: probes}, timeoutSeconds: 5}
  readinessProbe: {httpGet: {path: /ready, port: probes}, timeoutSeconds: 5, periodSeconds: 5}
pod:
  {{- /* serve and watch have no shutdown_timeout, and get the default. */}}
  terminationGracePeriodSeconds: {{ include "relmq.grace" (list . (eq .name "relay" | ternary "publisher" .name)) }}
  topologySpreadConstraints:
    - topologyKey: kubernetes.io/hostname
      maxSkew: 1
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels: {{- include "relmq.labels" (list .top .name) | nindent 10 }}
{{- end }}

{{- include "relmq.inputs" (list . (dict "name" (include "relmq.name" .))) }}

{{- $commands := dict "relay" "relmq-publisher" "serve" "relmq serve" "watch" "relmq parked watch" }}
{{- if include "relmq.consumes" . }}
{{- $_ := set $commands "consumer" "relmq-consumer" }}
{{- end }}
{{- range $name, $command := $commands }}
{{- $part := include "relmq.part" (list $ $name) | fromYaml }}
{{- $_ := set (set $part "top" $) "command" (splitList " " $command) }}
{{- if $part.replicas }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "relmq.name" $ }}-{{ $name }}
  labels: {{- include "relmq.labels" (list $ $name) | nindent 4 }}
spec:
  {{- if not (and (eq $name "consumer") ($.Values.autoscaling).enabled) }} {{/* an upgrade would undo KEDA's choice */}}
  replicas: {{ $part.replicas }}
  {{- end }}
  selector:
    matchLabels: {{- include "relmq.labels" (list $ $name) | nindent 6 }}
  template: {{- include "relmq.pod" (list $part (include "relmq.daemon" $part)) | nindent 4 }}
{{- end }}
{{- end }}

{{- $name := include "relmq.name" . }}
{{- if .Values.serve.replicas }}
{{- $secret := .Values.serve.existingSecret | default .Values.common.existingSecret }}
{{- if not (or $secret .Values.secrets.RELMQ_SERVE_PASSWORD) }}
{{- fail "serve needs a password: set secrets.RELMQ_SERVE_PASSWORD, or name a Secret in common.existingSecret" }}
{{- end }}
{{- $withSecret := include "relmq.scrapesWithSecret" . }}
{{- if and $withSecret (not (or $secret .Values.secrets.RELMQ_SERVE_SECRET)) }}
{{- fail "with serve.actions, Prometheus and KEDA must not get the page's password: set secrets.RELMQ_SERVE_SECRET" }}
{{- end }}
{{- if and $withSecret (dig "serve" "secret_file" "" .Values.config) }}
{{- fail "scrapes send RELMQ_SERVE_SECRET, which config.serve.secret_file would overrule: remove that key" }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-serve
  labels: {{- include "relmq.labels" (list . "serve") | nindent 4 }}
spec:
  selector: {{- include "relmq.labels" (list . "serve") | nindent 4 }}
  ports: [{name: http, port: 9472, targetPort: http}]
  publishNotReadyAddresses: true # the page is needed most while a server is down

{{- if and (not $withSecret) (or .Values.monitoring.serviceMonitor (.Values.autoscaling).enabled) }}
---
# serve takes any user name, but the Prometheus Operator and KEDA read it only from a Secret.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}-scrape
data:
  user: {{ b64enc "prometheus" }}
{{- end }}

{{- if .Values.monitoring.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  selector:
    matchLabels: {{- include "relmq.labels" (list . "serve") | nindent 6 }}
  endpoints:
    - port: http
      path: /metrics
      {{- if $withSecret }}
      authorization:
        credentials: {name: {{ include "relmq.serveSecret" . }}, key: RELMQ_SERVE_SECRET}
      {{- else }}
      basicAuth:
        username: {name: {{ $name }}-scrape, key: user}
        password: {name: {{ include "relmq.serveSecret" . }}, key: RELMQ_SERVE_PASSWORD}
      {{- end }}
      relabelings: # the rules want one job for each installation, named relmq...
        - {action: replace, targetLabel: job, replacement: relmq/{{ .Release.Namespace }}/{{ .Release.Name }}}
{{- end }}
{{- end }}

{{- if .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{ toJson .Values.monitoring.labels }}
spec: {{- .Files.Get "rules.yml" | required "rules.yml must be a link to monitoring/relmq.rules.yml" | nindent 2 }}
{{- end }}

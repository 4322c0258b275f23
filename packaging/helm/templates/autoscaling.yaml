{{- if (.Values.autoscaling).enabled }}
{{- $name := include "relmq.name" . }}
{{- /* The defaults of values.yaml are repeated below, because --reuse-values brings none of a newer chart. */}}
{{- if not .Values.serve.replicas }}
{{- fail "autoscaling reads a metric of serve: set serve.replicas to 1 or more" }}
{{- end }}
{{- if not (and (include "relmq.consumes" .) .Values.consumer.replicas) }}
{{- fail "autoscaling needs consumers: give config a queue or a saga, and set consumer.replicas above 0" }}
{{- end }}
{{- if gt (int .Values.autoscaling.minReplicas) (int .Values.consumer.replicas) }}
{{- fail "autoscaling.minReplicas is above consumer.replicas, which is the greatest number" }}
{{- end }}
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata:
  name: {{ $name }}-serve
spec:
  secretTargetRef:
    - {parameter: username, name: {{ $name }}-scrape, key: user}
    - parameter: password
      name: {{ .Values.serve.existingSecret | default .Values.common.existingSecret | default $name | quote }}
      key: RELMQ_SERVE_PASSWORD
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: {{ $name }}-consumer
  labels: {{- include "relmq.labels" (list . "consumer") | nindent 4 }}
spec:
  scaleTargetRef: {name: {{ $name }}-consumer}
  minReplicaCount: {{ int .Values.autoscaling.minReplicas }}
  maxReplicaCount: {{ int .Values.consumer.replicas }}
  pollingInterval: {{ dig "pollingInterval" 10 .Values.autoscaling | int }}
  cooldownPeriod: {{ dig "cooldownPeriod" 300 .Values.autoscaling | int }}
  fallback: # while serve is down or cannot count, messages may be due
    failureThreshold: 3
    replicas: {{ max 1 .Values.autoscaling.minReplicas }}
  triggers:
    - type: metrics-api
      metricType: AverageValue
      authenticationRef: {name: {{ $name }}-serve}
      metadata:
        url: http://{{ $name }}-serve.{{ .Release.Namespace }}.svc:9472/metrics
        format: prometheus
        valueLocation: relmq_due_messages
        targetValue: {{ dig "messagesPerReplica" 100 .Values.autoscaling | int | quote }}
        authMode: basic
{{- end }}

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
    {{- if include "relmq.scrapesWithSecret" . }}
    - {parameter: token, name: {{ include "relmq.serveSecret" . }}, key: RELMQ_SERVE_SECRET}
    {{- else }}
    - {parameter: username, name: {{ $name }}-scrape, key: user}
    - {parameter: password, name: {{ include "relmq.serveSecret" . }}, key: RELMQ_SERVE_PASSWORD}
    {{- end }}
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
  # While serve is down or cannot count, messages may be due. Only KEDA 2.19 and later then start a consumer from zero.
  fallback:
    failureThreshold: 3
    behavior: currentReplicasIfHigher # KEDA's default would stop all further consumers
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
        authMode: {{ include "relmq.scrapesWithSecret" . | empty | ternary "basic" "bearer" }}
{{- end }}

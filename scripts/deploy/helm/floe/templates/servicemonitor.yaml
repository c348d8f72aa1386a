{{- if .Values.serviceMonitor.enabled }}
{{- if not (or (include "floe.servesMetrics" .) (include "floe.repairs" .)) }}
{{- fail "with secrets.tls, serviceMonitor.enabled requires the addresses of Prometheus, because the metrics name the topics: add --set 'metricsFrom={CIDR,...}'. If its pods have no range of their own, give the pod network, such as --set 'metricsFrom={10.244.0.0/16}', and list the namespaces of Prometheus and of all clients, such as --set 'clientNamespaces={apps,monitoring}'" }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "floe.metadata" (list . (include "floe.name" .)) | nindent 2 }}
    {{- with .Values.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "floe.labels" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: metrics
      interval: {{ .Values.serviceMonitor.interval }}
      # floe's own "endpoint" label must win over the operator's.
      honorLabels: true
      {{- with .Values.serviceMonitor.tokenSecret }}
      authorization:
        credentials:
          name: {{ quote . }}
          key: token
      {{- end }}
{{- end }}

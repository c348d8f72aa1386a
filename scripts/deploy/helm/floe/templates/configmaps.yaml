{{- $name := include "floe.name" . }}
# These settings depend on the number of replicas. In the pod template they would make scaling restart the pods,
# and a restart while scaling down would cost the majority.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "floe.metadata" (list . (print $name "-join")) | nindent 2 }}
{{- if gt (int .Values.replicas) 1 }}
data:
  FLOE_JOIN: {{ include "floe.domain" . }}:7400
  FLOE_BOOTSTRAP_EXPECT: {{ quote .Values.replicas }}
  FLOE_REJOIN: {{ quote .Values.rejoin }}
{{- end }}
{{- if .Values.routes }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "floe.metadata" (list . (print $name "-routes")) | nindent 2 }}
data:
  {{- dict "routes.rt" .Values.routes | toYaml | nindent 2 }}
{{- end }}

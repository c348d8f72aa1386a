{{- if .Values.ric.enabled }}
{{- $name := .Values.ric.name }}
{{- if not .Values.ric.standby }}
apiVersion: v1
kind: Service
metadata:
  {{- include "floe.metadata" (list . (printf "service-%s-http" $name)) | nindent 2 }}
spec:
  selector: {app: {{ $name }}, release: {{ quote .Release.Name }}}
  ports:
    - {name: http, port: 3800, targetPort: http}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "floe.metadata" (list . (printf "service-%s-rmr" $name)) | nindent 2 }}
spec:
  selector: {app: {{ $name }}, release: {{ quote .Release.Name }}}
  ports:
    - {name: rmrroute, port: 4561, targetPort: rmrroute}
    - {name: rmrdata, port: 4560, targetPort: rmrdata}
{{- end }}
{{- if .Values.ric.config }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "floe.metadata" (list . (include "floe.ricConfigMap" .)) | nindent 2 }}
data:
  {{- dict "rtmgrcfg" .Values.ric.config | toYaml | nindent 2 }}
{{- end }}
{{- else if .Values.ric.config }}
{{- fail "ric.config requires ric.enabled: add -f values-ric.yaml" }}
{{- else if or .Values.ric.standby .Values.ric.knownOnly }}
{{- fail "each of ric.standby and ric.knownOnly requires ric.enabled: add -f values-ric.yaml" }}
{{- end }}

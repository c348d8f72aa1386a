{{/* The spec of a Job that removes members. The caller appends the containers. */}}
{{- define "floe.removalJob" -}}
backoffLimit: 0
ttlSecondsAfterFinished: 3600
template:
  metadata:
    {{- include "floe.jobPodMetadata" . | nindent 4 }}
  spec:
    {{- include "floe.jobPodSettings" . | nindent 4 }}
    {{- with .Values.secrets.tls }}
    volumes:
      - name: tls
        secret: {secretName: {{ quote . }}, defaultMode: 0440}
    {{- end }}
{{- end }}

{{/* The fields of a container that removes members. The caller appends to env. */}}
{{- define "floe.removalContainer" -}}
{{ include "floe.containerSettings" . }}
resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 128Mi}}
{{- if .Values.secrets.tls }}
volumeMounts:
  - {name: tls, mountPath: /secrets/tls, readOnly: true}
{{- end }}
env:
  {{- with .Values.secrets.adminToken }}
  - name: FLOE_TOKEN
    valueFrom: {secretKeyRef: {name: {{ quote . }}, key: token, optional: true}}
  {{- end }}
  {{- if .Values.secrets.tls }}
  {{- include "floe.tlsEnv" (print (include "floe.name" .) "-0") | nindent 2 }}
  {{- end }}
{{- end }}

{{/* The checksum of the values that a scale-down must not change. The Job itself proves the image and the token. */}}
{{- define "floe.otherValues" -}}
{{ list (omit .Values "replicas" "image" "secrets" "global") (omit .Values.secrets "adminToken") | toJson | sha256sum }}
{{- end }}

{{/*
Refuses a scale-down that Kubernetes might refuse after the Job has removed the members: one that changes other values,
or whose server-side apply may conflict with another field manager. Takes a list: the context and the live StatefulSet.
*/}}
{{- define "floe.checkScaleDown" -}}
{{- $live := last . }}
{{- $serverSide := false }}
{{- $others := list }}
{{- range $live.metadata.managedFields }}
{{- $spec := get (.fieldsV1 | default dict) "f:spec" | default dict }}
{{- $template := get $spec "f:template" | default dict }}
{{- if hasKey $spec "f:serviceName" }}
{{- /* This is Helm, under any name. */}}
{{- $serverSide = or $serverSide (eq .operation "Apply") }}
{{- else if or (omit $spec "f:template") (hasKey $template "f:spec") }}
{{- /* kubectl rollout restart does not count: it owns only an annotation. */}}
{{- $others = append $others .manager }}
{{- end }}
{{- end }}
{{- $keep := printf "upgrade with replicas=%d" (int $live.spec.replicas) }}
{{- if and $serverSide $others }}
{{- $delete := printf "kubectl -n %s delete statefulset %s --cascade=orphan" $live.metadata.namespace $live.metadata.name }}
{{- fail (printf "this would scale down a StatefulSet that %s has changed. First give it back to Helm: run %s, and %s" (join ", " $others) $delete $keep) }}
{{- end }}
{{- $applied := get ($live.metadata.annotations | default dict) "checksum/values" }}
{{- if and $applied (ne $applied (include "floe.otherValues" (first .))) }}
{{- fail (printf "this would scale down and change other values. First %s, and then lower replicas alone" $keep) }}
{{- end }}
{{- end }}

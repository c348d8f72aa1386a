{{- /* Runs floe recover on the volume of a stopped pod. docs/operate/kubernetes.md has the steps. */}}
{{- with .Values.recover }}
{{- $name := include "floe.name" $ }}
{{- if $.Release.IsUpgrade }}
{{- fail "recover is for helm template only, because the release would keep the value: see docs/operate/kubernetes.md" }}
{{- end }}
{{- $survivors := $.Values.survivors | default . | splitList " " | compact }}
{{- if not (has . $survivors) }}
{{- fail "survivors must include the pod in recover" }}
{{- end }}
{{- $members := list }}
{{- range $survivors }}
{{- if not (regexMatch (printf "^%s-[0-9]+$" $name) .) }}
{{- fail (printf "recover and each of survivors must name a pod of this release, such as %s-0" $name) }}
{{- end }}
{{- $members = append $members (printf "%s=%s.%s:7400" . . (include "floe.domain" $)) }}
{{- end }}
{{- $args := list "recover" (print "--members=" (join "," $members)) }}
{{- if and $.Values.startOver $.Values.discardNewer }}
{{- fail "set either startOver or discardNewer" }}
{{- else if $.Values.startOver }}
{{- $args = append $args "--start-over" }}
{{- else if $.Values.discardNewer }}
{{- $args = list "recover" "--discard-newer" }}
{{- end }}
{{- if not $.Values.preview }}
{{- $args = append $args "--yes" }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "floe.metadata" (list $ (print $name "-recover")) | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      {{- include "floe.jobPodMetadata" $ | nindent 6 }}
    spec:
      {{- include "floe.volumePodSpec" (list $ . (dict "args" $args)) | nindent 6 }}
{{- end }}

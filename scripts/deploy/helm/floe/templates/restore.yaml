{{- /* Runs floe restore on the volume of a stopped pod. docs/operate/kubernetes.md has the steps. */}}
{{- with .Values.restore }}
{{- $name := include "floe.name" $ }}
{{- if $.Release.IsUpgrade }}
{{- fail "restore is for helm template only, because the release would keep the value: see docs/operate/kubernetes.md" }}
{{- end }}
{{- if not (regexMatch (printf "^%s-[0-9]+$" $name) .) }}
{{- fail (printf "restore must name a pod of this release, such as %s-0" $name) }}
{{- end }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-restore
  namespace: {{ $.Release.Namespace | quote }}
  {{- include "floe.jobPodMetadata" $ | nindent 2 }}
spec:
  {{- /* kubectl attach supplies the backup, which may be too large for a Secret. */}}
  {{- /* An image that would leave out the backup's tokens and grants fails, because it also lacks --flags-in. */}}
  {{- $args := list "restore" "-" "--data=/data/floe" "--yes" "--flags-in=the chart's value restoreArgs, as in --set 'restoreArgs={FLAG,FLAG}'" }}
  {{- $args = concat $args ($.Values.restoreArgs | default list) }}
  {{- if $.Values.restoreStandby }}
  {{- $args = append $args "--standby" }}
  {{- end }}
  {{- include "floe.volumePodSpec" (list $ . (dict "args" $args "stdin" true "stdinOnce" true)) | nindent 2 }}
{{- end }}

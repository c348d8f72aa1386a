{{- /*
Refuses an upgrade unless every pod has caught up with a leader. It runs if the image changes, because the running pods
may then be unable to delay their stop. It also proves that the new image can be pulled.
*/}}
{{- $name := include "floe.name" . }}
{{- $installed := dict }}
{{- if .Release.IsUpgrade }}
{{- $installed = lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- end }}
{{- with $installed }}
{{- $container := first .spec.template.spec.containers }}
{{- if and (ge (int .spec.replicas) 3) (ne $container.image (include "floe.image" $)) }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "floe.metadata" (list $ (print $name "-check")) | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      {{- include "floe.jobPodMetadata" $ | nindent 6 }}
    spec:
      {{- include "floe.jobPodSettings" $ | nindent 6 }}
      containers:
        {{- range until (int .spec.replicas) }}
        {{- $pod := printf "%s-%d" $name . }}
        - name: {{ $pod }}
          {{- include "floe.containerSettings" $ | nindent 10 }}
          # Port 7481 needs neither a certificate nor a token.
          args: [ready, "--addr={{ include "floe.podHost" (list $ $pod) }}:7481"]
          resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 128Mi}}
        {{- end }}
{{- end }}
{{- end }}

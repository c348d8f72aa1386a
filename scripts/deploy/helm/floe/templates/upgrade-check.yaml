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
          # This needs neither a certificate nor a token. On port 7481, older images answer only the scrapers.
          args: [ready, "--addr={{ include "floe.podHost" (list $ $pod) }}:7480"]
          resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 128Mi}}
          env:
            {{- include "floe.connectWait" $ | nindent 12 }}
          {{- if $.Values.secrets.tls }}
            - {name: FLOE_TLS_CA, value: /secrets/tls/ca.crt}
          volumeMounts:
            - {name: tls, mountPath: /secrets/tls, readOnly: true}
          {{- end }}
        {{- end }}
      {{- with $.Values.secrets.tls }}
      volumes:
        - name: tls
          secret: {secretName: {{ quote . }}, defaultMode: 0440, items: [{key: ca.crt, path: ca.crt}]}
      {{- end }}
{{- end }}
{{- end }}

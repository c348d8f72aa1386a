{{- /*
Removes the surplus members before Kubernetes stops their pods, so that they hand over their events. A pod cannot do
that when it is stopped, because it cannot tell scaling down from an update.
*/}}
{{- $name := include "floe.name" . }}
{{- $secrets := .Values.secrets }}
{{- $replicas := int .Values.replicas }}
{{- $installed := dict }}
{{- if .Release.IsUpgrade }}
{{- $installed = lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- end }}
{{- with $installed }}
{{- if gt (int .spec.replicas) $replicas }}
{{- /* Only the pods that stay are called: a node that removes itself exits, and would rejoin when it is restarted. */}}
{{- $staying := list }}
{{- range until $replicas }}
{{- $staying = append $staying (print (include "floe.podHost" (list $ (printf "%s-%d" $name .))) ":7480") }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "floe.metadata" (list $ (print $name "-remove")) | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    # After the check of a new image, which may still refuse the upgrade.
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      {{- include "floe.jobPodMetadata" $ | nindent 6 }}
    spec:
      {{- include "floe.jobPodSettings" $ | nindent 6 }}
      {{- with $secrets.tls }}
      volumes:
        - name: tls
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
      {{- end }}
      # One removal at a time: all but the last are init containers.
      initContainers:
      {{- range untilStep $replicas (int .spec.replicas) 1 | reverse }}
      {{- if eq . $replicas }}
      containers:
      {{- end }}
        - name: {{ $name }}-{{ . }}
          {{- include "floe.containerSettings" $ | nindent 10 }}
          args: [remove, {{ $name }}-{{ . }}, "--addr={{ join "," $staying }}", --timeout=30s]
          resources: {requests: {cpu: 10m, memory: 32Mi}, limits: {memory: 128Mi}}
          env:
            # In the environment, because floe v0.5.0 ignores unknown variables but refuses unknown flags.
            - {name: FLOE_REQUIRE_HANDOVER, value: "true"}
            {{- with $secrets.adminToken }}
            - name: FLOE_TOKEN
              valueFrom: {secretKeyRef: {name: {{ quote . }}, key: token}}
            {{- end }}
          {{- if $secrets.tls }}
            {{- include "floe.tlsEnv" (print $name "-0") | nindent 12 }}
          volumeMounts:
            - {name: tls, mountPath: /secrets/tls, readOnly: true}
          {{- end }}
      {{- end }}
{{- end }}
{{- end }}

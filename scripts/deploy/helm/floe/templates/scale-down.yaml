{{- /*
Removes the surplus members before Kubernetes stops their pods, so that they hand over their events. A pod cannot do
that when it is stopped, because it cannot tell scaling down from an update. Only the pods that stay are called: a node
that removes itself exits, and would rejoin when it is restarted.
*/}}
{{- $name := include "floe.name" . }}
{{- $replicas := int .Values.replicas }}
{{- $installed := dict }}
{{- $seesRelease := false }}
{{- if .Release.IsUpgrade }}
{{- $installed = lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $seesRelease = or $installed (lookup "v1" "Service" .Release.Namespace $name) }}
{{- end }}

{{- /*
A rollback runs hooks that were rendered long before, and Argo CD renders without a cluster. This Job therefore reads the
current number of replicas when it runs. A Job cannot be changed, so its name follows the values, for kubectl apply.
*/}}
{{- if not .Values.omitScaleHook }}
{{- $names := list }}
{{- range until $replicas }}
{{- $names = append $names (printf "%s-%d.%s:7480" $name . (include "floe.domain" $)) }}
{{- end }}
{{- $hash := list $name .Chart.Version .Values | toJson | sha256sum | trunc 8 }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "floe.metadata" (list . (printf "%s-scale-%s" (trunc 48 $name) $hash)) | nindent 2 }}
  annotations:
    helm.sh/hook: pre-rollback{{ if not $seesRelease }},pre-upgrade{{ end }}
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  {{- include "floe.removalJob" . | nindent 2 }}
      containers:
        - name: floe
          args: [scale-down, {{ $name }}, {{ quote $replicas }}, "--addr={{ join "," $names }}", --timeout=30s]
          {{- include "floe.removalContainer" . | nindent 10 }}
            # The key is absent before the first install, and with one replica.
            - name: FLOE_CURRENT_REPLICAS
              valueFrom: {configMapKeyRef: {name: {{ $name }}-join, key: FLOE_BOOTSTRAP_EXPECT, optional: true}}
{{- end }}

{{- /* helm upgrade sees the StatefulSet. It runs a Job only to scale down, with a command that older images have too. */}}
{{- with $installed }}
{{- if gt (int .spec.replicas) $replicas }}
{{- with include "floe.scaleDownRefusal" (list $ .) }}
---
# Invalid on purpose: Kubernetes rejects this hook and quotes the reason. Unlike a template's fail, it obeys --no-hooks.
apiVersion: v1
kind: Service
metadata:
  {{- include "floe.metadata" (list $ (print $name "-refused")) | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-weight: "-1"
spec:
  type: {{ quote . }}
  ports: [{port: 7480}]
{{- end }}
{{- $staying := list }}
{{- range until $replicas }}
{{- $staying = append $staying (print (include "floe.podHost" (list $ (printf "%s-%d" $name .))) ":7480") }}
{{- end }}
---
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
  {{- include "floe.removalJob" $ | nindent 2 }}
      # One removal at a time: all but the last are init containers.
      initContainers:
      {{- range untilStep $replicas (int .spec.replicas) 1 | reverse }}
      {{- if eq . $replicas }}
      containers:
      {{- end }}
        - name: {{ $name }}-{{ . }}
          args: [remove, {{ $name }}-{{ . }}, "--addr={{ join "," $staying }}", --timeout=30s]
          {{- include "floe.removalContainer" $ | nindent 10 }}
            - {name: FLOE_REQUIRE_HANDOVER, value: "true"}
      {{- end }}
{{- end }}
{{- end }}

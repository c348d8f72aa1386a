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
        # Argo CD runs a hook before the first sync has made the Secret.
        secret: {secretName: {{ quote . }}, defaultMode: 0440, optional: true}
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
  {{- include "floe.connectWait" . | nindent 2 }}
  {{- with .Values.secrets.adminToken }}
  - name: FLOE_TOKEN
    valueFrom: {secretKeyRef: {name: {{ quote . }}, key: token, optional: true}}
  {{- end }}
  {{- if .Values.secrets.tls }}
  {{- include "floe.tlsEnv" (print (include "floe.name" .) "-0") | nindent 2 }}
  {{- end }}
{{- end }}

{{/* A quantity in bytes. Kubernetes rewrites quantities, such as 1.5Gi to 1536Mi. */}}
{{- define "floe.bytes" -}}
{{- $unit := regexFind "[a-zA-Z]*$" (toString .) }}
{{- $factors := dict "" 1 "m" 1e-3 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 "Pi" 0x1p50 }}
{{- mulf (toString . | trimSuffix $unit) (get $factors $unit) | int64 }}
{{- end }}

{{/*
The field managers with which a server-side apply of a scale-down conflicts: those of kubectl scale, set image and set
resources. Takes a list: the context and the live StatefulSet.
*/}}
{{- define "floe.conflictingManagers" -}}
{{- $live := last . }}
{{- $container := first $live.spec.template.spec.containers }}
{{- $newImage := ne $container.image (include "floe.image" (first .)) }}
{{- $newResources := ne (toString $container.resources) (toString (first .).Values.resources) }}
{{- $serverSide := false }}
{{- $others := list }}
{{- range $live.metadata.managedFields }}
{{- $spec := dig "fieldsV1" "f:spec" dict . }}
{{- $owned := dig "f:template" "f:spec" "f:containers" `k:{"name":"floe"}` dict $spec }}
{{- if hasKey $spec "f:serviceName" }}
{{- /* This is Helm, under any name. */}}
{{- $serverSide = or $serverSide (eq .operation "Apply") }}
{{- else if or (hasKey $spec "f:replicas") (and $newImage (hasKey $owned "f:image")) (and $newResources (hasKey $owned "f:resources")) }}
{{- $others = append $others .manager }}
{{- end }}
{{- end }}
{{- if $serverSide }}{{ join ", " $others }}{{ end }}
{{- end }}

{{/*
Why Kubernetes would reject a scale-down after the Job has removed the members, or nothing. Only storage feeds an
immutable field. Takes a list: the context and the live StatefulSet.
*/}}
{{- define "floe.scaleDownRefusal" -}}
{{- $live := last . }}
{{- $storage := (first .).Values.storage }}
{{- $claim := (first $live.spec.volumeClaimTemplates).spec }}
{{- $newSize := ne (include "floe.bytes" $storage.size) (include "floe.bytes" $claim.resources.requests.storage) }}
{{- $newClass := ne ($storage.className | default "") ($claim.storageClassName | default "") }}
{{- $others := include "floe.conflictingManagers" . }}
{{- if or $newSize $newClass -}}
this would scale down and change storage, which is fixed. Lower replicas without that change
{{- else if $others }}
{{- $delete := printf "kubectl -n %s delete statefulset %s --cascade=orphan" $live.metadata.namespace $live.metadata.name -}}
this would scale down a StatefulSet that {{ $others }} has changed. First run {{ $delete }}, and upgrade with replicas={{ $live.spec.replicas }}
{{- end }}
{{- end }}

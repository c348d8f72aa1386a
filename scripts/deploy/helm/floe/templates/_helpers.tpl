{{/* A StatefulSet's name must leave room for the revision hash in a label of 63 characters. */}}
{{- define "floe.name" -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]*$" .Release.Name) }}
{{- fail "the release name must start with a letter and contain no dot, because Services are named after it" }}
{{- end -}}
{{ contains "floe" .Release.Name | ternary .Release.Name (printf "%s-floe" .Release.Name) | trunc 52 | trimSuffix "-" }}
{{- end }}

{{/* The DNS name of all pods, and the domain of each pod's own name. */}}
{{- define "floe.domain" -}}
{{ include "floe.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "floe.labels" -}}
app.kubernetes.io/name: floe
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Takes a list: the context and the object's name. */}}
{{- define "floe.metadata" -}}
name: {{ last . }}
namespace: {{ (first .).Release.Namespace | quote }}
labels:
  {{- include "floe.labels" (first .) | nindent 2 }}
{{- end }}

{{- define "floe.privateRanges" -}}
10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,100.64.0.0/10,fc00::/7
{{- end }}

{{/* Not empty if the Ice and RMR ports are open. They take no credentials, so with TLS the operator must name their clients. */}}
{{- define "floe.servesIceAndRMR" -}}
{{- if or .Values.allowFrom (not .Values.secrets.tls) }}true{{ end }}
{{- end }}

{{/*
Fails if a release with TLS would serve Ice and RMR to clients that the operator has not named, or needs RMR and names
none. helm upgrade --reuse-values keeps the default of an earlier chart: the private ranges, at first without IPv6.
An upgrade without it must not close open ports unless allowFrom says so.
*/}}
{{- define "floe.checkAllowFrom" -}}
{{- if .Values.secrets.tls }}
{{- $private := include "floe.privateRanges" . }}
{{- $earlierDefaults := list $private (trimSuffix ",fc00::/7" $private) }}
{{- $nameClients := "name the ranges of those clients and of Prometheus with --set 'allowFrom={CIDR,...}'" }}
{{- $choose := print "Either close those ports with --set-json 'allowFrom=[]', or " $nameClients }}
{{- if has (join "," .Values.allowFrom) $earlierDefaults }}
{{- fail (print "allowFrom lists all private ranges, so despite secrets.tls every pod could use Ice and RMR without credentials. " $choose) }}
{{- end }}
{{- if and .Release.IsUpgrade (kindIs "invalid" .Values.allowFrom) }}
{{- range dig "spec" "ports" list (lookup "v1" "Service" .Release.Namespace (include "floe.name" .)) }}
{{- if eq .name "ice" }}
{{- fail (print "this release serves Ice and RMR, but allowFrom is not set, and with secrets.tls it has no default. " $choose) }}
{{- end }}
{{- end }}
{{- end }}
{{- if and (not .Values.allowFrom) (or .Values.routes .Values.ric.enabled) }}
{{- fail (printf "with secrets.tls, each of routes and ric.enabled requires allowFrom, because RMR clients have no credentials: %s" $nameClients) }}
{{- end }}
{{- end }}
{{- end }}

{{/*
Not empty if some address beyond loopback may read /metrics on port 7481. They name the topics, so with TLS the operator
must name the scrapers.
*/}}
{{- define "floe.servesMetrics" -}}
{{- $inExtraArgs := regexMatch `--allow-from[= ]([^-]|-[a-z])*metrics *=` (join " " .Values.extraArgs) }}
{{- if or .Values.metricsFrom .Values.allowFrom $inExtraArgs (not .Values.secrets.tls) }}true{{ end }}
{{- end }}

{{/*
For the containers of Jobs. A network that enforces policies may refuse a new pod at first. This is a variable because
older images ignore it.
*/}}
{{- define "floe.connectWait" -}}
- {name: FLOE_CONNECT_WAIT, value: 30s}
{{- end }}

{{- define "floe.otherPods" -}}
topologyKey: kubernetes.io/hostname
labelSelector:
  matchLabels:
    {{- include "floe.labels" . | nindent 4 }}
{{- end }}

{{- define "floe.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag }}
{{- end }}

{{/* Not empty if port 4223 is open. After helm upgrade --reuse-values from an older chart, the value is absent. */}}
{{- define "floe.servesWebSocket" -}}
{{- if (.Values.natsWebSocket | default dict).enabled }}true{{ end }}
{{- end }}

{{/* The fields that all pods of the chart share. */}}
{{- define "floe.podSettings" -}}
automountServiceAccountToken: false
enableServiceLinks: false
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
securityContext:
  runAsNonRoot: true
  {{- if not .Values.platformUser }}
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  {{- end }}
  {{- if semverCompare ">=1.20-0" .Capabilities.KubeVersion.Version }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
  {{- end }}
{{- end }}

{{/* The fields of a pod that runs one command. It may share a machine with floe. */}}
{{- define "floe.jobPodSettings" -}}
{{ include "floe.podSettings" . }}
affinity: {{ pick (.Values.affinity | default dict) "nodeAffinity" | toJson }}
restartPolicy: Never
{{- end }}

{{/* The variables that give floe a pod's certificate. Takes the pod's name. */}}
{{- define "floe.tlsEnv" -}}
- {name: FLOE_TLS_CA, value: /secrets/tls/ca.crt}
- {name: FLOE_TLS_CERT, value: /secrets/tls/{{ . }}.crt}
- {name: FLOE_TLS_KEY, value: /secrets/tls/{{ . }}.key}
{{- end }}

{{/*
The pod of a command that works on a stopped pod's volume. It has that pod's certificate, to check whether the cluster
still runs. Takes a list: the context, the stopped pod's name, and more fields of the container.
*/}}
{{- define "floe.volumePodSpec" -}}
{{- $context := first . }}
{{- $pod := index . 1 }}
{{- $tls := $context.Values.secrets.tls }}
{{- include "floe.jobPodSettings" $context }}
containers:
  - name: floe
    {{- include "floe.containerSettings" $context | nindent 4 }}
    {{- last . | toYaml | nindent 4 }}
    resources: {{ toJson $context.Values.resources }}
    volumeMounts:
      - {name: data, mountPath: /data}
    {{- if $tls }}
      - {name: tls, mountPath: /secrets/tls, readOnly: true}
    env:
      {{- include "floe.tlsEnv" $pod | nindent 6 }}
    {{- end }}
volumes:
  - name: data
    persistentVolumeClaim: {claimName: data-{{ $pod }}}
  {{- if $tls }}
  - name: tls
    secret: {secretName: {{ quote $tls }}, defaultMode: 0440}
  {{- end }}
{{- end }}

{{/*
The host of a running pod, to put before a port. It is the IP if there is one, because DNS caches keep the old IP of a
pod that has just restarted. Takes a list: the context and the pod's name.
*/}}
{{- define "floe.podHost" -}}
{{- $status := (lookup "v1" "Pod" (first .).Release.Namespace (last .)).status | default dict }}
{{- $host := $status.podIP | default (printf "%s.%s" (last .) (include "floe.domain" (first .))) }}
{{- contains ":" $host | ternary (printf "[%s]" $host) $host }}
{{- end }}

{{/* The fields that all containers of the chart share. */}}
{{- define "floe.containerSettings" -}}
image: {{ include "floe.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The metadata of a Job's pod, which the Services and the disruption budget must not select. */}}
{{- define "floe.jobPodMetadata" -}}
labels:
  app.kubernetes.io/name: floe-job
  app.kubernetes.io/instance: {{ .Release.Name | quote }}
  # A sidecar would keep the Job from completing.
  sidecar.istio.io/inject: "false"
annotations:
  linkerd.io/inject: disabled
{{- end }}

{{/* The ConfigMap with rtmgr's configuration. In standby, rtmgr's release still owns the usual name. */}}
{{- define "floe.ricConfigMap" -}}
configmap-{{ .Values.ric.name }}-rtmgrcfg{{ if and .Values.ric.standby .Values.ric.config }}-standby{{ end }}
{{- end }}

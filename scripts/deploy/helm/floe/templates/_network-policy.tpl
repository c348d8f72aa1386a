{{/*
Not empty if only recover.yaml or restore.yaml is wanted. Their values may be those of an earlier chart, and helm
template --show-only renders every file, so a missing value must not fail then.
*/}}
{{- define "floe.repairs" -}}
{{- if or .Values.recover .Values.restore }}true{{ end }}
{{- end }}

{{/* Not empty if the release has a NetworkPolicy. */}}
{{- define "floe.hasPolicy" -}}
{{- if kindIs "invalid" .Values.clientNamespaces }}
{{- if not .Values.secrets.tls }}true{{ end }}
{{- else if not (has "*" .Values.clientNamespaces) }}true
{{- end }}
{{- end }}

{{/* The names in clientNamespaces other than the release's own, separated by spaces. */}}
{{- define "floe.otherNamespaces" -}}
{{ without (.Values.clientNamespaces | default list) .Release.Namespace "" | uniq | join " " }}
{{- end }}

{{/*
Fails unless the operator has said who may connect, and the policy can do that. clientNamespaces has no default, because
Argo CD renders an upgrade like an install: a default would cut off the clients of a running release.
*/}}
{{- define "floe.checkClientNamespaces" -}}
{{- $listed := .Values.clientNamespaces }}
{{- $noPolicy := "--set 'clientNamespaces={*}'" }}
{{- if and (kindIs "invalid" $listed) (not .Values.secrets.tls) }}
{{- fail (join "\n" (list
  "without secrets.tls, any pod that reaches floe can administer it. Say in which namespaces its clients and Prometheus run:"
  (printf "  only in floe's own:   --set 'clientNamespaces={%s}'" .Release.Namespace)
  (printf "  in others as well:    --set 'clientNamespaces={%s,monitoring}'" (.Values.ric.enabled | ternary "ricxapp" "apps"))
  (printf "  anywhere:             %s" $noPolicy)
  "A NetworkPolicy then admits floe's namespace, and the listed ones to the Ice, NATS, RMR and metrics ports."
  "HTTP clients (7480) and linked clusters (7400) in other namespaces stay out even if listed: they need a policy of your own."
  "With * there is no policy, and every pod can administer floe unless a policy of your own prevents it.")) }}
{{- end }}

{{- if and (has "*" ($listed | default list)) (gt (len ($listed | default list)) 1) }}
{{- fail (printf "clientNamespaces has * beside other names: either remove it, or omit the NetworkPolicy with %s" $noPolicy) }}
{{- end }}

{{- if include "floe.hasPolicy" . }}
{{- if (.Values.federation | default dict).serviceType }}
{{- fail (printf "federation.serviceType opens the peer port to other clusters, which the NetworkPolicy would refuse: omit it with %s" $noPolicy) }}
{{- end }}

{{- if semverCompare "<1.21-0" .Capabilities.KubeVersion.Version }}
{{- range include "floe.otherNamespaces" . | splitList " " | compact }}
{{- if ne . (dig "metadata" "labels" "kubernetes.io/metadata.name" "" (lookup "v1" "Namespace" "" .)) }}
{{- fail (printf "before Kubernetes 1.21, a NetworkPolicy can select a namespace only by a label: run kubectl label namespace %s kubernetes.io/metadata.name=%s and repeat this with access to the cluster, or omit the policy with %s" . . $noPolicy) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

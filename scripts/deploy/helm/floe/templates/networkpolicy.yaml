{{- if not (include "floe.repairs" .) }}
{{- include "floe.checkClientNamespaces" . }}
{{- end }}
{{- if include "floe.hasPolicy" . }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "floe.metadata" (list . (include "floe.name" .)) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "floe.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  # Policies add up, so a rule for all namespaces would undo a stricter policy of the operator.
  ingress:
    - from:
        - podSelector: {}
    {{- with include "floe.otherNamespaces" . }}
    - from:
        - namespaceSelector:
            matchExpressions:
              - {key: kubernetes.io/metadata.name, operator: In, values: {{ splitList " " . | toJson }}}
      ports:
        - {port: 7481, protocol: TCP}
        {{- if $.Values.secrets.tls }}
        # With TLS, these two require credentials.
        - {port: 7400, protocol: TCP}
        - {port: 7480, protocol: TCP}
        {{- end }}
        {{- if include "floe.servesIceAndRMR" $ }}
        - {port: 10000, protocol: TCP}
        - {port: 10000, protocol: UDP}
        - {port: 4560, protocol: TCP}
        - {port: 4561, protocol: TCP}
        - {port: 4563, protocol: TCP}
        {{- end }}
        {{- if $.Values.nats }}
        - {port: 4222, protocol: TCP}
        {{- end }}
        {{- if include "floe.servesWebSocket" $ }}
        - {port: 4223, protocol: TCP}
        {{- end }}
    {{- end }}
{{- end }}

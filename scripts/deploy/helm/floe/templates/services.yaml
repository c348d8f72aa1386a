{{- $name := include "floe.name" . }}
apiVersion: v1
kind: Service
metadata:
  {{- include "floe.metadata" (list . (print $name "-peers")) | nindent 2 }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  # Pods must find each other before they are ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "floe.labels" . | nindent 4 }}
  ports:
    - {name: peer, port: 7400, targetPort: peer}
    - {name: gossip, port: 7400, targetPort: gossip, protocol: UDP}
    - {name: metrics, port: 7481, targetPort: metrics}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "floe.metadata" (list . $name) | nindent 2 }}
spec:
  selector:
    {{- include "floe.labels" . | nindent 4 }}
  ports:
    - {name: api, port: 7480, targetPort: api}
    {{- if include "floe.servesIceAndRMR" . }}
    - {name: ice, port: 10000, targetPort: ice}
    - {name: rmrdata, port: 4560, targetPort: rmrdata}
    - {name: rmrroute, port: 4561, targetPort: rmrroute}
    - {name: rmrtopics, port: 4563, targetPort: rmrtopics}
    {{- end }}
    {{- if .Values.nats }}
    - {name: nats, port: 4222, targetPort: nats}
    {{- end }}
    {{- if include "floe.servesWebSocket" . }}
    - {name: nats-ws, port: 4223, targetPort: nats-ws}
    {{- end }}
{{- /* After helm upgrade --reuse-values from an older chart, federation is absent. */}}
{{- $federation := .Values.federation | default dict }}
{{- if $federation.serviceType }}
{{- $restricted := and $federation.sourceRanges (eq $federation.serviceType "LoadBalancer") }}
{{- if not (or .Values.secrets.tls $restricted) }}
{{- fail "federation.serviceType requires secrets.tls or a LoadBalancer with federation.sourceRanges, because a plaintext peer port gives control of the cluster" }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "floe.metadata" (list . (print $name "-links")) | nindent 2 }}
  annotations: {{ $federation.annotations | default dict | toJson }}
spec:
  type: {{ $federation.serviceType }}
  {{- if $restricted }}
  loadBalancerSourceRanges: {{ toJson $federation.sourceRanges }}
  {{- end }}
  selector:
    {{- include "floe.labels" . | nindent 4 }}
  ports:
    - {name: peer, port: 7400, targetPort: peer}
{{- end }}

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
    - {name: ice, port: 10000, targetPort: ice}
    - {name: rmrdata, port: 4560, targetPort: rmrdata}
    - {name: rmrroute, port: 4561, targetPort: rmrroute}
    - {name: rmrtopics, port: 4563, targetPort: rmrtopics}
    {{- if .Values.nats }}
    - {name: nats, port: 4222, targetPort: nats}
    {{- end }}

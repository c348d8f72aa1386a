apiVersion: policy/{{ semverCompare ">=1.21-0" .Capabilities.KubeVersion.Version | ternary "v1" "v1beta1" }}
kind: PodDisruptionBudget
metadata:
  {{- include "floe.metadata" (list . (include "floe.name" .)) | nindent 2 }}
spec:
  # This counts ready pods, which include those that are cut off from the others. FLOE_STOP_WAIT covers that case.
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "floe.labels" . | nindent 6 }}

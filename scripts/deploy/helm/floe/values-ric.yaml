# Replaces rtmgr in an O-RAN SC near-RT RIC. Install it in the platform's namespace:
#   helm install floe . -n ricplt -f values-ric.yaml --set-file ric.config=rtmgr-config.yaml \
#     --set ric.standby=true
# Then import, compare and switch over as in docs/operate/kubernetes.md.
ric:
  enabled: true
  name: ricplt-rtmgr

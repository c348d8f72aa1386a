# Replaces rtmgr in an O-RAN SC near-RT RIC. Install it in the platform's namespace:
#   helm install floe . -n ricplt -f values-ric.yaml --set-file ric.config=rtmgr-config.yaml
ric:
  enabled: true
  name: ricplt-rtmgr

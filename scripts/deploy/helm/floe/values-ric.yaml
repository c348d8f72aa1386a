# Replaces rtmgr in an O-RAN SC near-RT RIC. Install it in the platform's namespace:
#   helm install floe . -n ricplt -f values-ric.yaml --set-file ric.config=rtmgr-config.yaml \
#     --set ric.standby=true,secrets.tls=floe-tls,secrets.gossip=floe-gossip \
#     --set 'allowFrom={10.244.0.0/16},clientNamespaces={ricxapp}' \
#     --set 'extraArgs={--ice=off},metricsFrom={127.0.0.1/32}'
# The RIC's installer sets up flannel, which ignores policies: without secrets.tls, any xApp can administer floe.
# docs/operate/kubernetes.md shows how to make the Secrets, and then to import, compare and switch over.
ric:
  enabled: true
  name: ricplt-rtmgr

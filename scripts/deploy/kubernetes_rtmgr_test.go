package deploy

import (
	"fmt"
	"strings"

	"floe/scripts/rmrapp"
)

// submgrIP is the address of the sender that runs while rtmgr is replaced, inside the isolation.
const submgrIP = "10.99.0.11"

// rtmgrChart has the objects of rtmgr's chart. A separate floe node stands in for rtmgr, which needs a whole RIC.
const rtmgrChart = `apiVersion: v1
kind: ConfigMap
metadata: {name: configmap-ricplt-rtmgr-rtmgrcfg}
data:
  rtmgrcfg: |
    PlatformComponents:
      - {name: E2MAN, fqdn: ` + e2mgrIP + `, port: 3801}
      {{- if .Values.local }}
      - {name: SUBMAN, fqdn: ` + submgrIP + `, port: 4560}
      {{- end }}
    PlatformRoutes: [{messagetype: RIC_E2_SETUP_REQ, subscriptionid: -1, endpoint: E2MAN}]
---
apiVersion: v1
kind: Service
metadata: {name: service-ricplt-rtmgr-http}
spec: {selector: {app: ricplt-rtmgr, release: r4-rtmgr}, ports: [{port: 3800}]}
---
apiVersion: v1
kind: Service
metadata: {name: service-ricplt-rtmgr-rmr}
spec: {selector: {app: ricplt-rtmgr, release: r4-rtmgr}, ports: [{port: 4561}]}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: rtmgr, annotations: {helm.sh/resource-policy: keep}} # rtmgr keeps its manual routes in Redis
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: deployment-ricplt-rtmgr}
spec:
  selector: {matchLabels: {app: ricplt-rtmgr, release: r4-rtmgr}}
  template:
    metadata: {labels: {app: ricplt-rtmgr, release: r4-rtmgr}}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        {runAsNonRoot: true, fsGroup: 65532, fsGroupChangePolicy: OnRootMismatch, seccompProfile: {type: RuntimeDefault}}
      containers:
        - name: rtmgr
          image: {{ .Values.image }}
          env: [{name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}]
          args: [start, --id=rtmgr, --data=/data/rtmgr, "--bind=$(POD_IP)", --allow-from=0.0.0.0/0, --ice=off,
            "--peer=127.0.0.1:7400", "--http=127.0.0.1:7480", "--nbi=:3800", --nbi-config=/cfg/rtmgrcfg]
          readinessProbe: {httpGet: {path: /ric/v1/health/ready, port: 3800}, periodSeconds: 2, timeoutSeconds: 10}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts: [{name: data, mountPath: /data}, {name: config, mountPath: /cfg}]
      volumes:
        - {name: data, persistentVolumeClaim: {claimName: rtmgr}}
        - {name: config, configMap: {name: configmap-ricplt-rtmgr-rtmgrcfg}}
`

func (n *namespace) installRtmgr() {
	n.t.Helper()
	write(n.t, n.dir, "rtmgr/Chart.yaml", "apiVersion: v2\nname: rtmgr\nversion: 1.0.0\n")
	write(n.t, n.dir, "rtmgr/templates/all.yaml", rtmgrChart)
	n.mustShell(fmt.Sprintf("helm install r4-rtmgr ./rtmgr --set image=$REGISTRY/floe:1,local=%t --wait", n.local))
	// The name server may still have the address of an earlier Service.
	n.awaitCommand(n.t, "exec", "tools", "--",
		"curl", "-fsS", "--max-time", "5", "http://service-ricplt-rtmgr-http:3800/ric/v1/health/ready")
}

// rtmgrPage opens a section about rtmgr, for one pod in this namespace.
func (n *namespace) rtmgrPage(heading string) *manual {
	n.t.Helper()
	page := n.page(heading)
	page.exports += "export PODS=" + anyAddress + "\n"
	edits := strings.NewReplacer("-n ricplt", "-n "+n.name, "install floe", "install floe --set replicas=1,nats=true",
		"{--ice=off}", "{--ice=off,--timing=wan}")
	for i, command := range page.commands {
		page.commands[i] = edits.Replace(command)
	}
	return page
}

// replaceRtmgr switches from rtmgr to floe, goes back and switches again. On a local cluster, RMR messages flow
// throughout, on a manual route that floe must import.
func (n *namespace) replaceRtmgr() {
	t := n.t
	n.installRtmgr()
	var rmr *rmrStream
	if n.local {
		run(t, "ip", "address", "add", submgrIP+"/24", "dev", "host0")
		sender := startApp(t, rmrapp.Config{Listen: submgrIP + ":4560", Control: submgrIP + ":4561"})
		rmr = startRMRStream(t, sender, submgrIP, func(mtype int32, endpoint string) {
			addManualRoute(t, n.get("service/service-ricplt-rtmgr-http", "{.spec.clusterIP}"), mtype, endpoint)
		})
	}
	check := func(step string) {
		t.Helper()
		if rmr != nil {
			rmr.check(t, step)
		}
	}
	n.createTLSSecrets()
	page := n.rtmgrPage("Replace rtmgr in a RIC")
	page.run("get configmap", "install floe")
	check("install in standby")
	fromImport := page.commands
	switchOver := func() {
		page.commands = fromImport
		page.run("import rtmgr", "routes compare",
			"uninstall r4-rtmgr", "for=delete", "standby off", "upgrade floe", "routes apps")
	}
	switchOver()
	check("switch over")

	n.rtmgrPage("Go back to rtmgr").run("standby on", "ric.standby=true")
	n.installRtmgr()
	if rmr != nil {
		rmr.addRoute(rmr.lastType, rmr.receiver.DataAddress()) // repeats the change that only floe has seen
	}
	check("go back")
	switchOver()
	check("switch over again")
}

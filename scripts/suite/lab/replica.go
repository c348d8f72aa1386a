package lab

import (
	"fmt"
	"os"
	"path/filepath"
)

// NBIPort is the port of rtmgr's REST API, in a lab with replicas.
const NBIPort = 3800

// replicaFlags returns the flags with which the node runs in place of an IceStorm replica and of rtmgr. In place of
// icebox, floe opens no default port.
func (n *Node) replicaFlags() []string {
	return []string{"--icebox", "--ice-config", n.file("icebox"), "--http", n.HTTP(), "--rtg", n.RTG(),
		"--nbi", fmt.Sprintf("%s:%d", n.Host, NBIPort)}
}

// file returns the path of a file that belongs to the node's machine.
func (n *Node) file(name string) string { return filepath.Join(n.lab.dir, n.Name+"."+name) }

// configureReplicas writes the Ice configuration of each node.
func (l *Lab) configureReplicas() error {
	if !l.Replicas {
		return nil
	}
	common := "IceBox.Service.IceStorm=IceStormService,37:createIceStorm\nIceBox.InheritProperties=1\n"
	for _, n := range l.Nodes {
		common += fmt.Sprintf("IceStorm.Nodes.%d=IceStorm/node%[1]d:tcp -h %s -p %d\n", n.Number, n.Host, PeerPort)
	}
	for _, n := range l.Nodes {
		text := common + fmt.Sprintf("IceStorm.NodeId=%d\nIceStorm.LMDB.Path=%s\n", n.Number, n.file("db"))
		text += fmt.Sprintf("IceStorm.Node.Endpoints=tcp -h %s -p %d\n", n.Host, PeerPort)
		text += fmt.Sprintf("IceStorm.TopicManager.Endpoints=tcp -h %s -p %d\n", n.Host, IcePort)
		if err := os.Mkdir(n.file("db"), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(n.file("icebox"), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// UseToken makes the lab's floe commands present an access token. Call it before they run concurrently.
func (l *Lab) UseToken(secret string) error {
	file := filepath.Join(l.dir, "access.token")
	l.commandFlags = []string{"--token-file", file}
	return os.WriteFile(file, []byte(secret), 0o600)
}

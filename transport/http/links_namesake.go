package http

import (
	"floe/fsm"
	"floe/topics"
	"floe/transport/http/api"
	"floe/transport/http/internal/linktarget"
)

// replacesNamesake reports whether op, a link to a local topic, would replace a link to a remote topic that has the same
// Ice identity, and so discard its backlog. Callers propose such an op without Replace: it then fails unless that link
// is gone by then, and the checks of the grant and the topics still come first.
func replacesNamesake(g *topics.Graph, op fsm.Link) bool {
	if !op.Replace || op.Remote != nil {
		return false
	}
	old := g.FindLink(op.From, linktarget.Local(g, op.To))
	return old != nil && old.Remote != nil
}

// explainNamesake rewords the refusal of an op for which replacesNamesake is true.
func explainNamesake(g *topics.Graph, from, to string, err error) error {
	if wireError(err).Kind != api.LinkExists {
		return err
	}
	return errorf(api.InUse, "topic %q is linked to %q of another server, which has the same Ice identity as this cluster's %q; "+
		"use that name to change the link, or unlink it first", from, g.Instance()+"/"+to, to)
}

package explain

import (
	"context"
	"fmt"
	"net"
	"slices"

	"floe/fsm"
	"floe/routing"
	"floe/transport/http/internal/sender"
	"floe/transport/internal/appaddr"
)

// resolveSender identifies the sender that a user has named, if any.
func resolveSender(ctx context.Context, v *fsm.View, apps Apps, given string) sender.Match {
	if given == "" {
		return sender.Resolve(v, nil, given)
	}

	ctx, cancel := context.WithTimeout(ctx, ownerCheckTime)
	defer cancel()
	return sender.Resolve(v, apps.Apps(ctx), given)
}

// explainRequestAddress reports if the result depends on the address that the sender's request came from. floe cannot
// tell a NAT gateway, which the library does not match, from a second interface, which it does.
func explainRequestAddress(v *fsm.View, req routing.Query, record fsm.App) []string {
	_, ip := appaddr.IPs(record)
	host, port, _ := net.SplitHostPort(req.Sender.Source)
	if ip == "" || ip == host {
		return nil
	}

	request := net.JoinHostPort(ip, port)
	table := v.Routes.State().Table
	e := table.Lookup(req.MType, req.SubID, req.Sender)
	withRequest := req.Sender
	withRequest.Name = request
	isReceiver := e != nil && slices.Contains(slices.Concat(e.Groups...), request)
	if !isReceiver && e == table.Lookup(req.MType, req.SubID, withRequest) {
		return nil
	}
	return []string{fmt.Sprintf("the sender reports the address %s, but its request came from the host of %s: "+
		"the result differs if RMR counts that address as the sender's too", req.Sender.Address, request)}
}

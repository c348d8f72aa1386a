package client

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"floe/transport/ice/proto"
	"floe/transport/internal/icelink"
)

// LinkWarning describes what a user would not expect of a link to topic, whose events go to the endpoints that its server
// publishes and not to those of the proxy. It returns "" if all is well or the server does not respond.
func (c *Client) LinkWarning(ctx context.Context, topic *proto.Proxy) string {
	direct, err := c.LinkTarget(ctx, topic)
	if err != nil {
		return ""
	}
	publisher, err := c.LinkProxy(ctx, direct)
	if err != nil {
		return ""
	}
	published, _, err := c.locator.currentAddresses(ctx, &publisher)
	if err != nil {
		return fmt.Sprintf("this node cannot locate the target's Publish adapter, so the link's events will wait: %.500v", err)
	}

	warnings := []string{plaintextWarning(topic, published), loopbackWarning(topic, published)}
	return strings.Join(slices.DeleteFunc(warnings, func(w string) bool { return w == "" }), "; also, ")
}

func plaintextWarning(topic *proto.Proxy, published []address) string {
	given, _ := Selection{}.usable(topic) // an indirect proxy has none
	expectsEncryption := topic.Secure || slices.ContainsFunc(given, address.secure)
	exposed := func(a address) bool { return a.plain() && (expectsEncryption || a.beyondLoopback()) }

	switch {
	case !slices.ContainsFunc(published, exposed):
		return ""
	case !slices.ContainsFunc(published, address.secure):
		return "the link will carry plaintext, because the target's Publish adapter has no ssl or wss endpoint"
	case !alwaysEncrypted(topic):
		return "the link may carry plaintext, because its address also has an unencrypted endpoint"
	}
	return ""
}

func loopbackWarning(topic *proto.Proxy, published []address) string {
	if !publishesOnlyLoopback(topic, published) {
		return ""
	}
	return fmt.Sprintf("%v, which no other host can reach; %s", icelink.ErrOnlyLoopback, icelink.LoopbackRemedy)
}

// publishesOnlyLoopback reports whether a topic has an address beyond loopback, but none for its events. That address may
// be one of this host, because other nodes may send events too.
func publishesOnlyLoopback(topic *proto.Proxy, published []address) bool {
	given, _ := Selection{}.usable(topic) // an indirect proxy has none
	return slices.ContainsFunc(given, address.beyondLoopback) && !slices.ContainsFunc(published, address.beyondLoopback)
}

func (a address) beyondLoopback() bool {
	ip, err := netip.ParseAddr(a.host)
	if err != nil {
		return a.host != "localhost"
	}
	return !ip.IsLoopback()
}

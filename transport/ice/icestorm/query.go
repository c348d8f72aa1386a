package icestorm

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"floe/transport/ice/proto"
)

// Caller makes twoway Ice calls. *client.Client implements it.
type Caller interface {
	Call(ctx context.Context, p *proto.Proxy, operation string, mode byte,
		context proto.Context, params []byte) (proto.Reply, error)
}

// Topics calls retrieveAll on a topic manager and returns the topics by name.
func Topics(ctx context.Context, caller Caller, manager proto.Proxy) (map[string]proto.Proxy, error) {
	all := map[string]proto.Proxy{}
	err := invoke(ctx, caller, &manager, "retrieveAll", proto.ModeIdempotent, func(d *proto.Decoder) {
		for range d.SeqSize(3) {
			name := d.String()
			all[name] = d.Proxy()
		}
	})
	var missing *proto.NotExistError
	if errors.As(err, &missing) && missing.Status != proto.StatusOperationNotExist {
		return nil, &NoManagerError{Manager: manager.Identity, Found: findManager(ctx, caller, manager), cause: missing}
	}
	return all, err
}

// NoManagerError reports that the server responded but has no topic manager with the requested identity.
type NoManagerError struct {
	Manager proto.Identity
	// Found is the identity of the server's actual topic manager, or zero if that is unknown.
	Found proto.Identity
	cause error
}

// Error suggests which identity to try instead.
func (e *NoManagerError) Error() string {
	text := fmt.Sprintf("the server has no topic manager %q", e.Manager.String())
	switch usual := (proto.Identity{Name: managerName, Category: "IceStorm"}); {
	case e.Found != proto.Identity{}:
		return fmt.Sprintf("%s: use %q", text, e.Found.String())
	case e.Manager == usual:
		return text + ": if the service sets InstanceName, use INSTANCE/TopicManager"
	default:
		return fmt.Sprintf("%s: try %q, or INSTANCE/TopicManager with the service's InstanceName", text, usual.String())
	}
}

// Unwrap returns the server's exception.
func (e *NoManagerError) Unwrap() error { return e.cause }

const managerName = "TopicManager"

// findManager gets the topic manager's identity from IceStorm/Finder, which most services offer at the same endpoints.
// It returns the zero value on failure.
func findManager(ctx context.Context, caller Caller, manager proto.Proxy) proto.Identity {
	manager.Identity, manager.Facet = proto.Identity{Name: "Finder", Category: "IceStorm"}, ""
	var got proto.Proxy
	err := invoke(ctx, caller, &manager, "getTopicManager", proto.ModeNormal, func(d *proto.Decoder) { got = d.Proxy() })
	if err != nil {
		return proto.Identity{}
	}
	return got.Identity
}

// Links returns the links of a topic. IceStorm omits links that are in an error state.
func Links(ctx context.Context, caller Caller, topic proto.Proxy) ([]proto.LinkInfo, error) {
	var links []proto.LinkInfo
	err := invoke(ctx, caller, &topic, "getLinkInfoSeq", proto.ModeIdempotent, func(d *proto.Decoder) { links = d.LinkInfos() })
	return links, err
}

// Ask reads the topics and links of a running IceStorm through its topic manager. IceStorm reveals only the identities
// of subscribers, so they are listed in Contents.Left. It omits links that are in an error state.
func Ask(ctx context.Context, caller Caller, manager proto.Proxy) (*Contents, error) {
	all, err := Topics(ctx, caller, manager)
	if err != nil {
		return nil, err
	}
	c := &Contents{Instance: manager.Identity.Category}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		c.Topics = append(c.Topics, name)
		if err := c.readTopic(ctx, caller, name, all[name]); err != nil {
			return nil, fmt.Errorf("topic %s: %w", quoted(name), err)
		}
	}
	c.dropUnsupported()
	if len(c.Topics) > 0 {
		c.Own.Topic = all[c.Topics[0]]
		c.readLinkObjects(ctx, caller)
	}
	return c, nil
}

// readLinkObjects fetches the link objects that tell this service from others with its instance name. A target that has
// the endpoints of the service's own topics needs no call, and one that fails keeps a null link object.
func (c *Contents) readLinkObjects(ctx context.Context, caller Caller) {
	linkObject := func(topic *proto.Proxy) (p proto.Proxy) {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		read := func(d *proto.Decoder) { p = d.Proxy() }
		if invoke(ctx, caller, topic, "getLinkProxy", proto.ModeIdempotent, read) != nil {
			return proto.Proxy{}
		}
		return p
	}
	server := func(p *proto.Proxy) string { return fmt.Sprint(p.AdapterID, p.Endpoints) }
	c.Own.Link = linkObject(&c.Own.Topic)
	objects := map[string]proto.Proxy{server(&c.Own.Topic): c.Own.Link} // only their addresses matter
	for i := range c.Receivers {
		r := &c.Receivers[i]
		if r.Proxy.Identity.Category != c.Instance {
			continue
		}
		if _, known := objects[server(&r.Proxy)]; !known {
			objects[server(&r.Proxy)] = linkObject(&r.Proxy)
		}
		r.LinkObject = objects[server(&r.Proxy)]
	}
}

func (c *Contents) readTopic(ctx context.Context, caller Caller, name string, topic proto.Proxy) error {
	if topic.Identity.Category != c.Instance || !strings.HasPrefix(topic.Identity.Name, topicPrefix) {
		return fmt.Errorf("its identity %s does not belong to instance %q", topic.Identity, c.Instance)
	}
	linked := map[proto.Identity]bool{}
	links, err := Links(ctx, caller, topic)
	if err != nil {
		return err
	}
	for _, l := range links {
		linked[l.Topic.Identity] = true
		c.Receivers = append(c.Receivers, Receiver{Topic: name, Link: true, Cost: l.Cost, Proxy: l.Topic})
	}
	return invoke(ctx, caller, &topic, "getSubscribers", proto.ModeNormal, func(d *proto.Decoder) {
		for _, id := range d.Identities() {
			if !linked[id] {
				c.skip("subscriber %s of topic %s: a running service does not tell its proxy; the database has it",
					quoted(id.String()), quoted(name))
			}
		}
	})
}

// invoke calls an operation without parameters and decodes the result with read.
func invoke(ctx context.Context, caller Caller, p *proto.Proxy, operation string, mode byte, read func(*proto.Decoder)) error {
	reply, err := caller.Call(ctx, p, operation, mode, nil, nil)
	if err == nil {
		err = reply.Err()
	}
	if err != nil {
		return fmt.Errorf("%s: %w", operation, err)
	}
	d, err := proto.OpenEncapsulation(reply.Encaps)
	if err == nil {
		read(&d)
		err = d.Finish()
	}
	if err != nil {
		return fmt.Errorf("%s: decode the reply: %w", operation, err)
	}
	return nil
}

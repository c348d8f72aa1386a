package icestorm

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"floe/transport/ice/proto"
)

// maxExport is the largest export that is read, in bytes.
const maxExport = 256 << 20

// magic begins every export: the text "IceStorm" with its length.
const magic = "\x08IceStorm"

// IsExport reports whether b begins like a database export.
func IsExport(b []byte) bool { return strings.HasPrefix(string(b[:min(len(b), len(magic))]), magic) }

// ParseExport parses the output of "icestormdb --export" from Ice 3.7 or 3.8. instance selects the topics to read, and may be
// empty if the database holds only one instance.
//
// The format was inferred from exports of 3.7.8. It uses encoding 1.1 and consists of the string "IceStorm", an int
// version (30708), a dictionary from a string to two longs (the replication log position), and a dictionary of records.
//
// A record's key is two identities: the topic's, and that of the receiver's proxy, which is empty in the topic's own
// record. Its value is: string topic name, identity, bool link, proxy receiver, dictionary QoS, int cost, proxy topic.
// A topic sets none of these. A subscriber sets receiver and QoS. A link sets receiver to its link object, cost, and
// topic to the proxy that was passed to link.
func ParseExport(b []byte, instance string) (*Contents, error) {
	if len(b) > maxExport {
		return nil, fmt.Errorf("the export has %d bytes, but the limit is %d", len(b), maxExport)
	}
	if !IsExport(b) {
		return nil, errors.New("not an icestormdb export: it does not begin with the text IceStorm")
	}
	d := proto.NewDecoder(b, proto.Encoding11)
	_, version := d.Next(len(magic)), d.Int32()
	const update, smallest = 1 + 16, 2 + 2 + 13 // minimum sizes of a log position and of a record
	var generation, iteration, stamp int64
	for range d.SeqSize(update) {
		if key, g, i := d.String(), d.Int64(), d.Int64(); key == positionKey {
			generation, iteration = g, i
		} else if key == stampKey {
			stamp = i
		}
	}
	records := make([]record, 0, min(d.Left()/smallest, 1024))
	for range d.SeqSize(smallest) {
		if d.Err() != nil {
			break
		}
		records = append(records, readRecord(&d))
	}
	if d.Err() == nil && d.Left() > 0 {
		return nil, fmt.Errorf("the export (version %d) has %d trailing bytes: not from Ice 3.7 or 3.8", version, d.Left())
	}
	if err := d.Err(); err != nil {
		return nil, fmt.Errorf("decode the export (version %d): %w", version, err)
	}
	c, err := contents(records, instance)
	if err == nil {
		c.Generation, c.Iteration, c.Stamp = generation, iteration, stamp
	}
	return c, err
}

// positionKey is the key of the service's replication log position.
const positionKey = "_manager"

// record is an entry of the database.
type record struct {
	topic, id proto.Identity // id is empty for the topic itself
	link      bool
	receiver  proto.Proxy
	qos       map[string]string
	cost      int32
	target    proto.Proxy
}

func readRecord(d *proto.Decoder) record {
	r := record{topic: d.Identity(), id: d.Identity()}
	_, _ = d.Bytes(), d.Identity() // skip the repeated topic name and identity
	r.link, r.receiver, r.qos, r.cost, r.target = d.Bool(), d.Proxy(), d.StringDict(), d.Int32(), d.Proxy()
	return r
}

func contents(records []record, instance string) (*Contents, error) {
	found := map[string]bool{}
	for _, r := range records {
		found[r.topic.Category] = true
	}
	if instance == "" {
		names := slices.Sorted(maps.Keys(found))
		if len(names) > 1 {
			return nil, fmt.Errorf("the database has topics of the instances %q: choose one with --instance", names)
		}
		if len(names) == 1 {
			instance = names[0]
		}
	}
	if len(found) > 0 && !found[instance] {
		return nil, fmt.Errorf("no topic of the instance %q is in the database, which has %q: choose one with --instance",
			instance, slices.Sorted(maps.Keys(found)))
	}
	c := &Contents{Instance: instance}
	for _, r := range records {
		c.add(&r)
	}
	c.dropUnsupported()
	return c, nil
}

func (c *Contents) add(r *record) {
	name, isTopic := strings.CutPrefix(r.topic.Name, topicPrefix)
	switch {
	case r.topic.Category != c.Instance || !isTopic:
		c.skip("record of %s: it is not a topic of instance %q", quoted(r.topic.String()), c.Instance)
	case r.id == proto.Identity{}:
		c.Topics = append(c.Topics, name)
	case r.link:
		c.Receivers = append(c.Receivers,
			Receiver{Topic: name, Link: true, Cost: r.cost, Proxy: r.target, LinkObject: r.receiver})
	default:
		c.Receivers = append(c.Receivers, Receiver{Topic: name, Proxy: r.receiver, QoS: r.qos})
	}
}

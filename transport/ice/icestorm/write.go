package icestorm

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"floe/topics"
	"floe/transport/ice/proto"
)

const (
	// exportVersion is the Ice version in the header. icestormdb 3.7 and 3.8 read the same format, and ignore it.
	exportVersion = 30700
	// stampKey is an entry beside the log position, which IceStorm keeps and never reads.
	stampKey = "floe"
	// maxKey is LMDB's limit for a key, in bytes.
	maxKey = 511
)

func (c *Contents) topicID(name string) proto.Identity {
	return proto.Identity{Name: topicPrefix + name, Category: c.Instance}
}

func (r *record) key() []byte { return proto.AppendIdentity(proto.AppendIdentity(nil, r.topic), r.id) }

// records returns the entries of the database, in IceStorm's order.
func (c *Contents) records() (all []record) {
	for _, name := range c.Topics {
		all = append(all, record{topic: c.topicID(name)})
	}
	for _, r := range c.Receivers {
		entry := record{topic: c.topicID(r.Topic), id: r.Proxy.Identity, receiver: r.Proxy, qos: portableQoS(r.QoS)}
		if r.Link {
			entry.link, entry.receiver, entry.cost, entry.target = true, r.LinkObject, r.Cost, r.Proxy
		}
		all = append(all, entry)
	}
	slices.SortFunc(all, func(a, b record) int {
		return cmp.Or(cmp.Compare(a.topic.Name, b.topic.Name), cmp.Compare(a.id.Name, b.id.Name),
			cmp.Compare(a.id.Category, b.id.Category))
	})
	return all
}

// portableQoS replaces the values that only one of IceStorm 3.7 and 3.8 accepts with what they mean.
func portableQoS(qos map[string]string) map[string]string {
	qos = maps.Clone(qos)
	if text, ok := qos["retryCount"]; ok {
		qos["retryCount"] = strconv.Itoa(int(topics.ParseCost([]byte(text))))
	}
	if topics.ParseCost([]byte(qos["locatorCacheTimeout"])) < -1 {
		qos["locatorCacheTimeout"] = "-1"
	}
	return qos
}

// CheckKey returns an error if the names of a topic and its receiver are too long for IceStorm's database.
func CheckKey(instance, topic string, receiver proto.Identity) error {
	r := record{topic: (&Contents{Instance: instance}).topicID(topic), id: receiver}
	if n := len(r.key()); n > maxKey {
		return fmt.Errorf("its key has %d bytes, and IceStorm's limit is %d", n, maxKey)
	}
	return nil
}

// Export returns a file for "icestormdb --import". Each link needs its LinkObject. Export first removes from c what a
// database cannot hold, and describes that in Left.
func (c *Contents) Export() []byte {
	tooLong := func(what, topic string, id proto.Identity) bool {
		err := CheckKey(c.Instance, topic, id)
		if err != nil {
			c.skip("%s: %v", what, err)
		}
		return err != nil
	}
	c.Topics = slices.DeleteFunc(c.Topics, func(t string) bool { return tooLong("topic "+quoted(t), t, proto.Identity{}) })
	c.Receivers = slices.DeleteFunc(c.Receivers, func(r Receiver) bool { return tooLong(r.name(), r.Topic, r.Proxy.Identity) })

	b := proto.AppendSize(proto.AppendInt32([]byte(magic), exportVersion), 2)
	b = proto.AppendInt64(proto.AppendInt64(proto.AppendString(b, positionKey), c.Generation), c.Iteration)
	b = proto.AppendInt64(proto.AppendInt64(proto.AppendString(b, stampKey), 0), c.Stamp)
	records := c.records()
	b = proto.AppendSize(b, len(records))
	for _, r := range records {
		name := ""
		if r.id != (proto.Identity{}) {
			name = r.topic.Name[len(topicPrefix):]
		}
		b = proto.AppendBool(proto.AppendIdentity(proto.AppendString(append(b, r.key()...), name), r.id), r.link)
		b = proto.AppendStringDict(proto.AppendProxy(b, &r.receiver, proto.Encoding11), r.qos)
		b = proto.AppendProxy(proto.AppendInt32(b, r.cost), &r.target, proto.Encoding11)
	}
	return b
}

// NeedsSortingImport reports whether an icestormdb before 3.8.3 would store c in the wrong order. It sorts keys as
// bytes, which begin with a length, whereas the service searches them by name.
func (c *Contents) NeedsSortingImport() bool {
	return !slices.IsSortedFunc(c.records(), func(a, b record) int { return bytes.Compare(a.key(), b.key()) })
}

// Database converts an export to the file data.mdb that a correct "icestormdb --import" would make of it.
func Database(export []byte) ([]byte, error) {
	if _, err := ParseExport(export, ""); err != nil {
		return nil, err
	}
	// Both files encode keys and values alike, and an export lists the records in the service's order.
	d := proto.NewDecoder(export[len(magic)+4:], proto.Encoding11)
	rest := func() []byte { return export[len(export)-d.Left():] }
	var positions, records []lmdbEntry
	for range d.SeqSize(1) {
		positions = append(positions, lmdbEntry{proto.AppendString(nil, d.String()), d.Next(16)})
	}
	slices.SortFunc(positions, func(a, b lmdbEntry) int { return bytes.Compare(a.key, b.key) })
	for range d.SeqSize(1) {
		b := rest()
		r := readRecord(&d)
		records = append(records, lmdbEntry{r.key(), b[len(r.key()) : len(b)-d.Left()]})
	}
	if slices.ContainsFunc(slices.Concat(positions, records), func(e lmdbEntry) bool { return len(e.key) > maxKey }) {
		return nil, fmt.Errorf("a key has more than %d bytes", maxKey)
	}
	return encodeLMDB(lmdbTable{"llu", positions}, lmdbTable{"subscribers", records}), nil
}

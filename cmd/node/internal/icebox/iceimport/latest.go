package iceimport

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"floe/transport/ice/icestorm"
	"floe/transport/ice/proto"
)

// Summary describes the database of one replica. Nodes exchange it as JSON.
type Summary struct {
	// Name identifies the replica in messages.
	Name string `json:"name"`
	// Digest is equal for databases with equal contents. It is empty if the replica has no database.
	Digest string `json:"digest"`
	Topics int    `json:"topics"`
	// Generation and Iteration are the position of the last update; see icestorm.Contents.
	Generation int64 `json:"generation"`
	Iteration  int64 `json:"iteration"`
}

// Summarize describes a database. c is nil if there is none.
func Summarize(name string, c *icestorm.Contents) Summary {
	if c == nil {
		return Summary{Name: name}
	}
	h := sha256.New()
	fmt.Fprintf(h, "%q\n", c.Topics)
	for i := range c.Receivers {
		r := &c.Receivers[i]
		proxy := proto.AppendProxy(nil, &r.Proxy, proto.Encoding11)
		fmt.Fprintf(h, "%q %t %d %x %q\n", r.Topic, r.Link, r.Cost, proxy, r.QoS)
	}
	return Summary{name, fmt.Sprintf("%x", h.Sum(nil)), len(c.Topics), c.Generation, c.Iteration}
}

// String describes the database for messages.
func (s Summary) String() string {
	switch {
	case s.Digest == "":
		return s.Name + " has no database"
	case s.Generation == 0:
		return fmt.Sprintf("%s has no position (topics: %d)", s.Name, s.Topics)
	}
	return fmt.Sprintf("%s is at update %d/%d (topics: %d)", s.Name, s.Generation, s.Iteration, s.Topics)
}

// Describe lists the summaries in one line.
func Describe(all []Summary) string {
	var parts []string
	for _, s := range all {
		parts = append(parts, s.String())
	}
	return strings.Join(parts, ", ")
}

func comparePositions(a, b Summary) int {
	return cmp.Or(cmp.Compare(a.Generation, b.Generation), cmp.Compare(a.Iteration, b.Iteration))
}

// Latest returns the most recent database of a service's replicas: the first one, if several are equal. Its Digest is
// empty if no replica has a database.
//
// IceStorm resets a replica's position at every start, until the replica rejoins its group, so a database without a
// position may be of any age. It can be passed over only if a majority has a position: each update was stored by a
// majority, and therefore by one of those.
func Latest(all []Summary) (Summary, error) {
	databases := slices.DeleteFunc(slices.Clone(all), func(s Summary) bool { return s.Digest == "" })
	if len(databases) == 0 {
		return Summary{}, nil
	}
	latest := slices.MaxFunc(databases, comparePositions)
	positioned, differs, unknownAge := 0, false, false
	for _, s := range databases {
		if s.Generation > 0 {
			positioned++
		}
		if s.Digest != latest.Digest {
			unknownAge = unknownAge || s.Generation == 0
			differs = differs || s.Generation > 0 && comparePositions(s, latest) == 0
		}
	}
	switch {
	case differs:
		return Summary{}, fmt.Errorf("cannot tell which database is the latest: two are at the same update, "+
			"but differ, so they are not replicas of one service: %s", Describe(all))
	case unknownAge && 2*positioned <= len(all):
		return Summary{}, fmt.Errorf("cannot tell which database is the latest: they differ, and IceStorm forgets "+
			"the position of a replica that starts without the others: %s", Describe(all))
	}
	return latest, nil
}

package topics_test

import (
	"fmt"
	"log"

	"floe/topics"
)

// A link carries the events whose cost does not exceed its own. Each change returns a new graph.
func Example() {
	graph, site, err := topics.New("IceStorm").Create("site")
	if err != nil {
		log.Fatal(err)
	}
	graph, _, err = graph.Create("region")
	if err != nil {
		log.Fatal(err)
	}

	const linkCost, replace = 5, false
	graph, _, err = graph.Link("site", "region", linkCost, replace)
	if err != nil {
		log.Fatal(err)
	}

	for _, hop := range graph.Plan(site).Hops {
		for _, cost := range []int32{5, 6} {
			fmt.Printf("an event of cost %d reaches %s: %t\n", cost, hop.Target.Name, topics.Passes(hop.Link.Cost, cost))
		}
	}
	// Output:
	// an event of cost 5 reaches region: true
	// an event of cost 6 reaches region: false
}

package ice

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"floe/scripts/e2e/internal/harness"
	"floe/scripts/floetest"
	"floe/scripts/floetest/needs"
	"floe/scripts/peers"
)

// deploy adds a shipped descriptor under another application name.
func deploy(t *testing.T, grid *peers.Registry, file, name string) peers.Service {
	t.Helper()
	text, err := os.ReadFile("../../deploy/icegrid/" + file)
	if err != nil {
		t.Fatal(err)
	}
	path := propertiesFile(t, []string{strings.Replace(string(text), `name="Bus"`, `name="`+name+`"`, 1)})
	grid.Admin(t, "application add "+path+" floe="+floetest.Binary())
	return wellKnown(grid, name)
}

func wellKnown(grid *peers.Registry, instance string) peers.Service {
	return withLocator(peers.Service{Manager: instance + "/TopicManager"}, grid.Locator)
}

func steadyPublisher(t *testing.T, s peers.Service, topic string) *peers.Publisher {
	t.Helper()
	return peers.StartPublisher(t, s, peers.CPP, topic, "--count", "6000", "--rate", "20", "--each", "--keep-going")
}

// waitNewEvent waits for an event that the publisher has not sent yet.
func waitNewEvent(pub *peers.Publisher, sub *peers.Subscriber) {
	next := len(pub.Lines()) + 2
	sub.WaitFor(fmt.Sprintf("event %d or later", next), func([]string) bool {
		events := sub.Events()
		return len(events) > 0 && events[len(events)-1].Seq >= next
	})
}

func awaitActive(t *testing.T, grid *peers.Registry, server string) {
	t.Helper()
	floetest.Eventually(t, floetest.Patience, func() error {
		if state := grid.Admin(t, "server state "+server); !strings.HasPrefix(state, "active") {
			return fmt.Errorf("%s is %s", server, state)
		}
		return nil
	})
}

func TestFederationUnderIceGridSurvivesNewPorts(t *testing.T) {
	t.Parallel()
	grid := peers.IceGrid(t, "node1")
	east, west := deploy(t, grid, "single.xml", "East"), deploy(t, grid, "single.xml", "West")
	admin(t, east, "create out") // activates the server
	admin(t, west, "create in")
	awaitActive(t, grid, "West")
	grid.Admin(t, "server stop West")
	grid.Admin(t, "server start West")
	admin(t, east, "--IceStormAdmin.TopicManager.West="+west.Manager, "link East/out West/in")
	contains(t, strings.Join(call(t, east, "proxies", "out"), "\n"), "@ East.TopicManager", "@ East.Publish")
	contains(t, grid.Admin(t, "service properties East IceStorm"), "IceStorm.InstanceName=East")

	sub := peers.Subscribe(t, west, peers.CPP, "in", "--mode", "oneway")
	pub := steadyPublisher(t, east, "out")
	waitNewEvent(pub, sub)
	for _, server := range []string{"West", "East"} {
		endpoints := func() string {
			awaitActive(t, grid, server)
			return grid.Admin(t, "adapter endpoints "+server+".Publish")
		}
		before := endpoints()
		// Retry, because the kernel may assign the same port again.
		floetest.Eventually(t, floetest.Patience, func() error {
			grid.Admin(t, "server stop "+server)
			waitNewEvent(pub, sub)
			if endpoints() == before {
				return fmt.Errorf("%s is still at %s", server, before)
			}
			return nil
		})
	}
}

func TestReplicasUnderIceGrid(t *testing.T) {
	t.Parallel()
	grid := peers.IceGrid(t, "node1", "node2", "node3")
	bus := deploy(t, grid, "replicated.xml", "Bus")
	createEventually(t, bus, "before")
	contains(t, strings.Join(call(t, bus, "proxies", "before"), "\n"), "@ Bus.TopicManager", "@ Bus.Publish")
	for _, id := range []string{"Bus1", "Bus2", "Bus3"} {
		awaitActive(t, grid, id)
		grid.Admin(t, "server disable "+id)
	}
	grid.Admin(t, "server stop Bus1; server stop Bus2; server stop Bus3; server enable Bus2; server enable Bus3")

	// Two of the three come back, and have to find each other's new ports.
	createEventually(t, bus, "after")
	for _, id := range []string{"Bus2", "Bus3"} {
		awaitTopics(t, withLocator(peers.Service{Manager: "Bus/TopicManager @ " + id + ".TopicManager"}, grid.Locator), "after before")
	}
}

func TestReplicaThatIceGridMovesRejoins(t *testing.T) {
	needs.Soak(t, "long")
	t.Parallel()
	grid := peers.IceGrid(t, "node1", "node2", "node3", "node4")
	bus := deploy(t, grid, "replicated.xml", "Bus")
	createEventually(t, bus, "before")
	for _, id := range []string{"Bus1", "Bus2", "Bus3"} {
		awaitActive(t, grid, id)
	}
	text, err := os.ReadFile("../../deploy/icegrid/replicated.xml")
	if err != nil {
		t.Fatal(err)
	}
	path := propertiesFile(t, []string{strings.Replace(string(text), `<node name="node3">`, `<node name="node4">`, 1)})
	grid.Admin(t, "application update "+path+" floe="+floetest.Binary())
	moved := withLocator(peers.Service{Manager: "Bus/TopicManager @ Bus3.TopicManager"}, grid.Locator)
	awaitTopics(t, moved, "before")

	grid.Admin(t, "server disable Bus1; server stop Bus1")
	createEventually(t, moved, "after")
}

// This follows the steps of docs/migrate/migrate-from-icestorm.md, with IceGrid's stock template.
func TestMigrationUnderIceGrid(t *testing.T) {
	t.Parallel()
	grid := peers.IceGrid(t, "one")
	descriptor := func(exe string) string {
		return propertiesFile(t, []string{`<icegrid><application name="Plant" import-default-templates="true"><node name="one">
			<icebox id="Bus" exe="` + exe + `" activation="on-demand">
			<service-instance template="IceStorm" topic-manager-endpoints="default -h 127.0.0.1" publish-endpoints="default -h 127.0.0.1"/>
			</icebox></node></application></icegrid>`})
	}
	grid.Admin(t, "application add "+descriptor("icebox"))
	bus := wellKnown(grid, "Plant.IceStorm")
	admin(t, bus, "create A B gone; link A B 5")
	sub := peers.Subscribe(t, bus, peers.CPP, "B", "--mode", "oneway", "--qos", "retryCount=-1")
	pub := steadyPublisher(t, bus, "A")
	waitNewEvent(pub, sub)

	grid.Admin(t, "application update "+descriptor(floetest.Binary()))
	waitNewEvent(pub, sub)
	contains(t, admin(t, bus, "links; destroy gone"), "A to B with cost 5")
	awaitActive(t, grid, "Bus")
	grid.Admin(t, "server stop Bus")
	awaitTopics(t, bus, "A B") // the database is imported only once

	awaitActive(t, grid, "Bus")
	grid.Admin(t, "application update "+descriptor("icebox"))
	awaitTopics(t, bus, "A B gone") // floe never modifies the database
}

// With dynamic registration, the registry forgets the adapters of a stopped server.
func TestLinkSurvivesUnregisteredAdapter(t *testing.T) {
	t.Parallel()
	registry := peers.IceGridRegistry(t)
	near := floetest.StartNode(t, "n1", "--ice-locator", registry.Locator, "--send-timeout", "1h")
	config := boxConfig(t, floetest.NewIP(t), "Ice.Default.Locator="+registry.Locator, "IceStorm.InstanceName=Far",
		"IceStorm.TopicManager.AdapterId=topics", "IceStorm.Publish.AdapterId=events")
	box := startBox(t, floetest.Binary(), config)
	far := withLocator(peers.Service{Manager: "Far/TopicManager @ topics"}, registry.Locator)
	createEventually(t, far, "in")
	near.Must("create", "out")
	call(t, withLocator(harness.Service(near), registry.Locator), "link", "out", "Far/topic.in @ topics")
	sub := peers.Subscribe(t, far, peers.CPP, "in")
	box.Stop()
	peers.Publish(t, harness.Service(near), peers.CPP, "out")
	near.WaitLog("getLinkProxy")
	startBox(t, floetest.Binary(), config)
	sub.WaitEvents(1)
}

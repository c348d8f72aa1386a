package cli

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"floe/cmd/node/internal/textfile"
	"floe/transport/http/api"
	"floe/transport/ice/client"
	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/icestorm"
	"floe/transport/ice/proto"
)

// iceReplyLimit is the size limit of a reply from a running IceStorm, in bytes.
const iceReplyLimit = 256 << 20

func runImportIceStorm(ctx context.Context, s *session, c *call) error {
	contents, err := readIceStorm(ctx, c)
	if err != nil {
		return err
	}
	if err := s.dropBridgeLinks(ctx, contents); err != nil {
		return err
	}
	check := c.bool("check")
	for _, l := range contents.Left {
		fprintf(s.err, "cannot be imported: %s\n", l)
	}
	left := len(contents.Left) > 0 && !c.bool("leave-out")
	if left && !check {
		return errNotImportable
	}
	req := importRequest(contents)
	req.Check, req.Parts = check, c.bool("parts")
	done, err := s.client.ImportIceStorm(ctx, req)
	if err != nil {
		return err
	}
	if err := s.printImported(done, contents.Left, check); err != nil || !left {
		return err
	}
	return &exitError{api.ExitRefused}
}

func importRequest(contents *icestorm.Contents) api.ImportIceStorm {
	req := api.ImportIceStorm{Instance: contents.Instance, Topics: contents.Topics}
	for i := range contents.Receivers {
		r := &contents.Receivers[i]
		req.Receivers = append(req.Receivers, api.ImportReceiver{
			Topic: r.Topic, Link: r.Link, Cost: r.Cost, QoS: r.QoS,
			Proxy: proto.AppendProxy(nil, &r.Proxy, proto.Encoding11),
		})
	}
	return req
}

func (s *session) printImported(done api.Imported, left []string, check bool) error {
	for _, k := range done.Kept {
		fprintf(s.err, "kept the existing version: %s\n", k)
	}
	shown := struct {
		api.Imported
		Left []string `json:"left"`
	}{done, append([]string{}, left...)}
	return s.print(shown, func() {
		count := map[string]int{}
		for _, c := range done.Changes {
			count[c.Op]++
			if check {
				s.linef("%s", changeText(c))
			}
		}
		text := fmt.Sprintf("%s, %s, %s", api.Plural(count["create"], "topic"), api.Plural(count["link"], "link"),
			api.Plural(count["subscribe"], "subscriber"))
		switch {
		case len(done.Changes) == 0:
			s.linef("no change")
		case check && done.Parts > 1:
			s.linef("it would make %s, in %d changes: needs --parts", text, done.Parts)
		case check:
			s.linef("it would make %s", text)
		default:
			s.linef("imported: %s", text)
		}
	})
}

// readIceStorm reads IceStorm's state from a running service, a database, an export or a properties file.
func readIceStorm(ctx context.Context, c *call) (*icestorm.Contents, error) {
	from := c.text("from")
	switch {
	case from != "" && len(c.args) > 0:
		return nil, usagef("`import icestorm' takes only one of DIR, FILE and --from")
	case from != "":
		return queryIceStorm(ctx, from)
	case len(c.args) == 0:
		return nil, usagef("`import icestorm' needs DIR, FILE or --from")
	}
	path, instance := c.args[0], c.text("instance")
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if info.IsDir() {
		return readDatabase(ctx, path, instance)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if icestorm.IsExport(b) {
		contents, err := icestorm.ParseExport(b, instance)
		return contents, inFile(path, err)
	}
	plan, err := iceconfig.Load(iceconfig.Input{Files: path, Decode: textfile.Normalize})
	if err != nil {
		return nil, fmt.Errorf("%s is neither an export of icestormdb nor a properties file: %w", path, err)
	}
	i := slices.IndexFunc(plan.Services, func(s *iceconfig.Service) bool { return s.Instance == instance })
	if i < 0 && len(plan.Services) > 1 {
		return nil, fmt.Errorf("%s has several IceStorm services: choose one with --instance", path)
	}
	service := plan.Services[max(i, 0)]
	if !exists(service.Database) {
		return nil, fmt.Errorf("%s: no database at %s (%s.LMDB.Path): pass the database directory instead",
			path, service.Database, service.Name)
	}
	return readDatabase(ctx, service.Database, cmp.Or(instance, service.Instance))
}

func inFile(path string, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// readDatabase exports a database with icestormdb and parses the export. IceStorm may have the database open.
func readDatabase(ctx context.Context, dir, instance string) (*icestorm.Contents, error) {
	if _, err := os.Stat(filepath.Join(dir, "data.mdb")); err != nil {
		return nil, fmt.Errorf("%s is not an IceStorm database: %w", dir, err)
	}
	tool, err := exec.LookPath("icestormdb")
	if err != nil {
		return nil, fmt.Errorf("icestormdb is not installed (Debian has it in zeroc-ice-utils); "+
			"run icestormdb --export FILE --dbpath DIR on a host that has it, and import FILE: %w", err)
	}
	temp, err := os.MkdirTemp("", "floe-import-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(temp)
	file := filepath.Join(temp, "export")
	out, err := exec.CommandContext(ctx, tool, "--export", file, "--dbpath", dir).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("icestormdb --dbpath %s: %w: %s", dir, err, bytes.TrimSpace(out))
	}
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	contents, err := icestorm.ParseExport(b, instance)
	return contents, inFile(dir, err)
}

func queryIceStorm(ctx context.Context, from string) (*icestorm.Contents, error) {
	manager, err := proto.ParseProxy(from)
	if err != nil {
		return nil, usagef("--from: %v", err)
	}
	caller := client.New(client.Config{MessageSizeMax: iceReplyLimit})
	defer caller.Close(context.WithoutCancel(ctx))
	contents, err := icestorm.Ask(ctx, caller, manager)
	return contents, inFile(manager.String(), err)
}

// dropBridgeLinks removes the links that floe import bridge created, which lead from a topic to the topic of the same
// name in this cluster. If any other link leads to this cluster's addresses, then floe has taken over IceStorm's
// addresses. The same-name links are then genuine self-links, and are kept.
func (s *session) dropBridgeLinks(ctx context.Context, contents *icestorm.Contents) error {
	status, err := s.client.Status(ctx)
	if err != nil {
		return err
	}
	dropBridgeLinks(contents, iceAddresses(status.Members))
	return nil
}

func dropBridgeLinks(contents *icestorm.Contents, own map[string]bool) {
	leadsHere := func(r *icestorm.Receiver) bool {
		return r.Link && r.Proxy.Identity.Category == contents.Instance &&
			slices.ContainsFunc(r.Proxy.Endpoints, func(e proto.Endpoint) bool { return own[hostPort(&e)] })
	}
	for i := range contents.Receivers {
		if r := &contents.Receivers[i]; leadsHere(r) && !r.ToItself() {
			return
		}
	}
	contents.Receivers = slices.DeleteFunc(contents.Receivers, func(r icestorm.Receiver) bool { return leadsHere(&r) })
}

func iceAddresses(members []api.Member) map[string]bool {
	own := map[string]bool{}
	for _, m := range members {
		for name, list := range m.Addresses {
			if !strings.HasPrefix(name, "ice") {
				continue
			}
			for _, text := range list {
				endpoints, err := proto.ParseEndpoints(text)
				if err != nil {
					continue // not an Ice endpoint that this release knows, so no link points to it
				}
				for i := range endpoints {
					own[hostPort(&endpoints[i])] = true
				}
			}
		}
	}
	return own
}

func hostPort(e *proto.Endpoint) string {
	return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
}

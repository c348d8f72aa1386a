package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"

	"floe/cmd/node/internal/cli/command"
	"floe/cmd/node/internal/cli/console"
	"floe/cmd/node/internal/icebox"
	"floe/cmd/node/internal/icebox/iceimport"
	"floe/transport/http/api"
	"floe/transport/ice/client"
	iceconfig "floe/transport/ice/config"
	"floe/transport/ice/icestorm"
	"floe/transport/ice/proto"
	"floe/transport/textfile"
)

// iceReplyLimit is the size limit of a reply from a running IceStorm, in bytes.
const iceReplyLimit = 256 << 20

func runImportIceStorm(ctx context.Context, s *command.Session, c *command.Call) error {
	planned, err := planImport(ctx, s, c)
	if err != nil {
		return err
	}
	check := c.Bool("check")
	for _, note := range planned.Notes {
		console.Fprintf(s.Err, "note: %s\n", note)
	}
	for _, l := range planned.Left {
		console.Fprintf(s.Err, "cannot be imported: %s\n", l)
	}
	left := len(planned.Left) > 0 && !c.Bool("leave-out")
	if left && !check {
		return errNotImportable
	}
	req := planned.Request
	req.Check, req.Parts = check, c.Bool("parts")
	done, err := s.Client.ImportIceStorm(ctx, req)
	if err != nil {
		return err
	}
	if err := printImported(s, done, planned.Left, check); err != nil || !left {
		return err
	}
	return &command.ExitError{Code: api.ExitRefused}
}

// planImport reads the sources of a call, and decides what to import.
func planImport(ctx context.Context, s *command.Session, c *command.Call) (*iceimport.Import, error) {
	stated, err := iceimport.ParseLocation(c.Text("service-at"))
	if err != nil && c.Text("service-at") != "" {
		return nil, command.Usagef("--service-at: %v", err)
	}
	var source iceSource
	switch from := c.Text("from"); {
	case from != "" && len(c.Args) > 0:
		return nil, command.Usagef("`import icestorm' takes only one of DIR, FILE and --from")
	case from != "":
		source, err = queryIceStorm(ctx, from)
	case len(c.Args) == 0:
		return nil, command.Usagef("`import icestorm' needs DIR, FILE or --from")
	default:
		source, err = readLatest(ctx, s, c.Args, c.Text("instance"))
	}
	if err != nil {
		return nil, err
	}
	if stated.Stated {
		source.location = stated
	}
	status, err := s.Client.Status(ctx)
	if err != nil {
		return nil, err
	}
	planned, err := iceimport.Plan(ctx, source.contents, source.location, iceAddresses(status.Members))
	if err != nil {
		remedy := "name those that are this service's with --service-at, or give --service-at none"
		if len(source.location.Manager.Addresses)+len(source.location.Manager.IDs) == 0 {
			remedy = "import the service's properties file instead, or " + remedy
		}
		return nil, fmt.Errorf("nothing was imported: %w; %s", err, remedy)
	}
	return planned, nil
}

func printImported(s *command.Session, done api.Imported, left []string, check bool) error {
	for _, k := range done.Kept {
		console.Fprintf(s.Err, "kept the existing version: %s\n", k)
	}
	s.PrintWarnings(done.Warnings)
	shown := struct {
		api.Imported
		Left []string `json:"left"`
	}{done, append([]string{}, left...)}
	return s.Print(shown, func() {
		count := map[string]int{}
		for _, c := range done.Changes {
			count[c.Op]++
			if check {
				s.Linef("%s", command.ChangeText(c))
			}
		}
		text := fmt.Sprintf("%s, %s, %s", api.Plural(count["create"], "topic"), api.Plural(count["link"], "link"),
			api.Plural(count["subscribe"], "subscriber"))
		switch {
		case len(done.Changes) == 0:
			s.Linef("no change")
		case check && done.Parts > 1:
			s.Linef("it would make %s, in %d changes: needs --parts", text, done.Parts)
		case check:
			s.Linef("it would make %s", text)
		default:
			s.Linef("imported: %s", text)
		}
	})
}

// iceSource is the state of an IceStorm, and what is known of its addresses.
type iceSource struct {
	contents *icestorm.Contents
	location iceimport.Location
	replica  *iceconfig.Replica // set if a properties file describes a replica
}

// readLatest reads the databases of a service's replicas, and returns the latest one.
func readLatest(ctx context.Context, s *command.Session, paths []string, instance string) (latest iceSource, err error) {
	var summaries []iceimport.Summary
	var replica *iceconfig.Replica
	contents, replicas := map[string]*icestorm.Contents{}, map[int]bool{}
	for _, path := range paths {
		source, err := readIceStorm(ctx, path, instance)
		if err != nil {
			return latest, err
		}
		instance = cmp.Or(instance, source.contents.Instance) // replicas have the same
		contents[path], summaries = source.contents, append(summaries, iceimport.Summarize(path, source.contents))
		latest.location.Add(source.location)
		if source.replica != nil {
			replica, replicas[source.replica.ID] = source.replica, true
		}
	}
	if replica != nil && len(replicas) < len(replica.Peers) {
		latest.location.AddReplicaHosts(replica)
	}
	chosen, err := iceimport.Latest(summaries)
	switch {
	case err != nil:
		return latest, fmt.Errorf("nothing was imported: %w; give only the one that is right", err)
	case len(paths) > 1:
		console.Fprintf(s.Err, "note: importing %s, the latest database: %s\n", chosen.Name, iceimport.Describe(summaries))
	case chosen.Generation > 0 || replica != nil:
		console.Fprintf(s.Err, "note: %s; another replica may be ahead, so give the databases of all to import the latest\n",
			chosen)
	}
	latest.contents = contents[chosen.Name]
	latest.contents.Instance = instance
	return latest, nil
}

// readIceStorm reads IceStorm's state from a database, an export or a properties file.
func readIceStorm(ctx context.Context, path, instance string) (source iceSource, err error) {
	info, err := os.Stat(path)
	if err != nil {
		return source, err
	}
	if info.IsDir() {
		source.contents, err = iceimport.ReadDatabase(ctx, path, instance)
		return source, err
	}
	b, err := textfile.ReadRaw(path)
	if err != nil {
		return source, err
	}
	if icestorm.IsExport(b) {
		source.contents, err = icestorm.ParseExport(b, instance)
		return source, inFile(path, err)
	}
	plan, err := iceconfig.Load(iceconfig.Input{Files: path, Decode: textfile.Normalize})
	if err != nil {
		return source, fmt.Errorf("%s is neither an export of icestormdb nor a properties file: %w", path, err)
	}
	service, err := chooseService(plan.Services, instance)
	if err != nil {
		return source, fmt.Errorf("%s has %w", path, err)
	}
	dir := service.Database
	if service.Freeze != nil {
		dir = cmp.Or(service.FreezeHome, dir)
	}
	if _, err := os.Stat(dir); err != nil {
		return source, fmt.Errorf("%s: no database at %s (%s): pass the database directory instead",
			path, dir, service.PathProperty())
	}
	source.location, source.replica = iceimport.Configured(service), service.Replica
	if i := slices.IndexFunc(service.Flags, func(f iceconfig.Flag) bool { return f.Name == icebox.ServiceAtProperty }); i >= 0 {
		if source.location, err = iceimport.ParseLocation(service.Flags[i].Value); err != nil {
			return source, fmt.Errorf("%s: Floe.%s: %w", path, icebox.ServiceAtProperty, err)
		}
	}
	source.contents, err = iceimport.ReadDatabase(ctx, dir, cmp.Or(instance, service.Instance))
	return source, err
}

// chooseService returns the only service, or the only one with the given instance name.
func chooseService(all []*iceconfig.Service, instance string) (*iceconfig.Service, error) {
	if len(all) == 1 {
		return all[0], nil
	}
	named := slices.DeleteFunc(slices.Clone(all), func(s *iceconfig.Service) bool { return s.Instance != instance })
	switch len(named) {
	case 0:
		return nil, errors.New("several IceStorm services: choose one with --instance")
	case 1:
		return named[0], nil
	}
	return nil, fmt.Errorf("several IceStorm services with the instance name %q: "+
		"give the properties file or the database directory of one", instance)
}

func inFile(path string, err error) error {
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

func queryIceStorm(ctx context.Context, from string) (source iceSource, err error) {
	manager, err := proto.ParseProxy(from)
	if err != nil {
		return source, command.Usagef("--from: %v", err)
	}
	caller := client.New(client.Config{MessageSizeMax: iceReplyLimit})
	defer caller.Close(context.WithoutCancel(ctx))
	if source.contents, err = icestorm.Ask(ctx, caller, manager); err != nil {
		return source, inFile(manager.String(), err)
	}
	own := &source.location
	own.Manager.AddProxy(&manager)
	own.Manager.AddProxy(&source.contents.Own.Topic)
	own.Publish.AddProxy(&source.contents.Own.Link)
	return source, nil
}

// iceAddresses returns the Ice endpoints of a cluster's members.
func iceAddresses(members []api.Member) (cluster iceimport.Adapter) {
	for _, m := range members {
		for _, text := range m.Addresses["ice"] {
			endpoints, _ := proto.ParseEndpoints(text) // no link leads to a transport that this release does not know
			cluster.AddEndpoints(endpoints)
		}
	}
	return cluster
}

func hostPort(e *proto.Endpoint) string {
	return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port)))
}

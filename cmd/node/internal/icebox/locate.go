package icebox

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"floe/cluster/helddir"
	"floe/cmd/node/internal/server"
	"floe/transport/http/api"
	iceconfig "floe/transport/ice/config"
)

// addressFile is a file in the data directory of a node that runs in place of icebox, whose HTTP port changes at every
// start. The node locks the file for as long as it runs, so a file that a crash left behind is never believed.
const addressFile = "http-address.json"

// transientPrefix begins the name of a transient service's data directory.
const transientPrefix = "floe-transient-"

// addressRecord is the content of addressFile.
type addressRecord struct {
	// HTTP is the address of the API. It is empty if the listener is off.
	HTTP string `json:"http"`
	// Service is the name of the service, and Files are the files that declare it and set its endpoints.
	Service string   `json:"service"`
	Files   []string `json:"files"`
	// TLS has the absolute paths of the node's certificate files by flag name, if the API uses TLS.
	TLS map[string]string `json:"tls,omitempty"`
}

// fileOf returns the path of an entry's file in a form that is the same in every working directory, or "".
func fileOf(e *iceconfig.Entry) string {
	if e == nil || e.File == "" {
		return ""
	}
	path, _ := filepath.Abs(e.File) // fails only without a working directory
	// The file itself may be a link that changes while the node runs, as in a ConfigMap.
	if dir, err := filepath.EvalSymlinks(filepath.Dir(path)); err == nil {
		path = filepath.Join(dir, filepath.Base(path))
	}
	return path
}

// runs reports whether r, which may be nil, is the record of a node that runs the service.
func (r *addressRecord) runs(s *iceconfig.Service) bool {
	return r != nil && r.Service == s.Name && slices.Contains(r.Files, fileOf(s.From))
}

// recordAddress writes addressFile. The record is valid until the returned file is closed.
func (l *Launch) recordAddress(node server.Info) (io.Closer, error) {
	address := node.HTTP
	first, _, _ := strings.Cut(node.Listeners["http"], " ")
	if bound, err := netip.ParseAddrPort(first); err == nil && bound.Addr().IsLoopback() {
		address = bound.String() // it cannot be reached at the --advertise address
	}
	f, err := helddir.OpenFile(filepath.Join(l.Config.DataDir, addressFile), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	err = json.NewEncoder(f).Encode(addressRecord{
		HTTP: address, Service: l.service.Name, Files: []string{fileOf(l.service.From), fileOf(l.service.Manager.From)},
		TLS: l.tlsFiles(),
	})
	if err == nil {
		err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// tlsFiles returns the value of addressRecord.TLS.
func (l *Launch) tlsFiles() map[string]string {
	tls := l.Config.TLS
	if tls.Cert == "" || slices.Contains(l.Config.Insecure, "http") {
		return nil
	}
	files := map[string]string{"tls-ca": tls.CA, "tls-cert": tls.Cert, "tls-key": tls.Key}
	for flag, path := range files {
		files[flag], _ = filepath.Abs(path) // fails only without a working directory
	}
	return files
}

// readAddress returns the record in a data directory, or nil if no node is running there.
func readAddress(dir string) (*addressRecord, error) {
	f, err := os.Open(filepath.Join(dir, addressFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer f.Close()
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB); !errors.Is(err, syscall.EWOULDBLOCK) {
		return nil, err
	}
	record := new(addressRecord)
	if err := json.NewDecoder(io.LimitReader(f, 64<<10)).Decode(record); err != nil {
		return nil, fmt.Errorf("%s: %w", f.Name(), err)
	}
	return record, nil
}

// findRunning returns the record of the node that runs l's service, or nil.
func (l *Launch) findRunning() (*addressRecord, error) {
	if l.service.Transient != nil {
		entries, err := os.ReadDir(os.TempDir())
		for _, e := range entries {
			if !strings.HasPrefix(e.Name(), transientPrefix) {
				continue
			}
			// Errors come from the directories of other users.
			if r, _ := readAddress(filepath.Join(os.TempDir(), e.Name())); r.runs(&l.service) {
				return r, nil
			}
		}
		return nil, err
	}
	dir := l.text("data")
	if filepath.IsAbs(dir) {
		return readAddress(dir)
	}
	// The node may have been started here or beside its file. The same path may also lead to another service's node.
	for _, base := range []string{".", filepath.Dir(l.service.From.File)} {
		if record, err := readAddress(filepath.Join(base, dir)); err != nil || record.runs(&l.service) {
			return record, err
		}
	}
	return nil, nil
}

// ErrSeveral means that a configuration does not lead to a single node.
var ErrSeveral = errors.New("several services")

// Find returns the HTTP address of the running node among launches. files names their configuration in errors.
// tls has the files with which a client reaches the node, by flag name.
func Find(launches []*Launch, files string) (address string, tls map[string]string, err error) {
	var running []string
	for _, l := range launches {
		record, err := l.findRunning()
		switch {
		case errors.Is(err, fs.ErrPermission):
			return "", nil, noIceNode("%v; run this command as the user of the node", err)
		case err != nil:
			return "", nil, noIceNode("%v", err)
		case record == nil:
		case record.HTTP == "":
			return "", nil, noIceNode("service %s runs without an HTTP listener; set Floe.Http=127.0.0.1:0", l.service.Name)
		default:
			address, tls = record.HTTP, record.TLS
			running = append(running, fmt.Sprintf("--addr %s for %s", record.HTTP, l.service.Name))
		}
	}
	switch dir := launches[0].text("data"); {
	case len(running) == 1:
		return address, tls, nil
	case len(running) > 1:
		return "", nil, fmt.Errorf("%s runs %w; choose one: %s", files, ErrSeveral, strings.Join(running, ", "))
	case launches[0].service.Transient != nil:
		return "", nil, noIceNode("no node of this user runs %s with its data in %s", files, os.TempDir())
	case filepath.IsAbs(dir):
		return "", nil, noIceNode("no node runs %s with its data in %s", files, dir)
	default:
		return "", nil, noIceNode("no node runs %s with its data in %s; if one was started in another directory, "+
			"run this command there", files, dir)
	}
}

func noIceNode(format string, args ...any) error {
	return &api.Error{Kind: api.Unreachable, Message: fmt.Sprintf(format, args...)}
}

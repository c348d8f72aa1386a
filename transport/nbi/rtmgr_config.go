package nbi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"floe/routing/derive"
)

// maxFile is the largest configuration file, in bytes.
const maxFile = 4 << 20

// File holds the settings that floe uses from rtmgr's configuration file.
type File struct {
	Config derive.Config
	// URLs are the managers' addresses. Hooks is derived from XApps. Target is derived from NBIURL, which is rtmgr's
	// own address and must be changed to point at floe.
	URLs URLs
}

// file is the file's schema. Like rtmgr, encoding/json matches the names case-insensitively.
type file struct {
	MessageTypes []string
	Components   []derive.Component `json:"PlatformComponents"`
	Routes       []platformRoute    `json:"PlatformRoutes"`
	XApps        string             `json:"XMURL"`
	E2Ts         string             `json:"E2MURL"`
	NBI          string             `json:"NBIURL"`
	Subscription struct {
		Host string `json:"host"`
	} `json:"subscription"`
	Controls struct {
		Subscription struct {
			Host string `json:"host"`
		} `json:"subscription"`
	} `json:"controls"`
	// Data holds the embedded files if the input is a ConfigMap.
	Data map[string]any `json:"data"`
}

type platformRoute struct {
	Message  string `json:"messagetype"`
	Sender   string `json:"senderendpoint"`
	SubID    int32  `json:"subscriptionid"`
	Endpoint string `json:"endpoint"`
	MEID     string `json:"meid"`
}

// ParseFile parses rtmgr's configuration file, in YAML or JSON, or a Kubernetes ConfigMap that contains it. It reads
// messagetypes, PlatformComponents, PlatformRoutes, XMURL, E2MURL, NBIURL and the subscription host, and ignores the
// rest. It rejects a file without any of the three lists, as that must belong to another program.
func ParseFile(text []byte) (File, error) {
	f, err := readFile(text)
	if err != nil {
		return File{}, err
	}
	for _, name := range slices.Sorted(maps.Keys(f.Data)) {
		if embedded, ok := f.Data[name].(string); ok && f.empty() {
			if g, err := readFile([]byte(embedded)); err == nil && !g.empty() {
				f = g
			}
		}
	}
	if f.empty() {
		return File{}, errors.New("not an rtmgr configuration file: it has no PlatformComponents, PlatformRoutes or messagetypes")
	}
	return f.convert()
}

// readFile converts the YAML to JSON before decoding it, so that names match case-insensitively.
func readFile(text []byte) (file, error) {
	if len(text) > maxFile {
		return file{}, fmt.Errorf("it has %d bytes, at most %d", len(text), maxFile)
	}
	text = bytes.TrimPrefix(text, []byte("\ufeff"))
	unmarshal := yaml.Unmarshal
	if json.Valid(text) { // the YAML reader refuses some of JSON's escapes, such as a surrogate pair
		unmarshal = json.Unmarshal
	}
	var tree any
	if err := unmarshal(text, &tree); err != nil {
		return file{}, err
	}
	b, err := json.Marshal(tree)
	if err != nil {
		return file{}, fmt.Errorf("cannot convert it to JSON: %w", err)
	}
	var f file
	if err := json.Unmarshal(b, &f); err != nil {
		return file{}, describeJSONError(err)
	}
	return f, nil
}

// describeJSONError rewords a JSON type error so that it does not mention Go types.
func describeJSONError(err error) error {
	var typeErr *json.UnmarshalTypeError
	if !errors.As(err, &typeErr) {
		return err
	}
	names := map[string]string{"array": "a list", "object": "an object", "string": "text", "bool": "true or false"}
	value, plain := names[typeErr.Value]
	if !plain {
		value = typeErr.Value // a number
	}
	if typeErr.Field == "" {
		return fmt.Errorf("it is %s, not a mapping", value)
	}
	return fmt.Errorf("%s is %s, which is not valid there", typeErr.Field, value)
}

func (f file) empty() bool { return len(f.Components)+len(f.Routes)+len(f.MessageTypes) == 0 }

func (f file) convert() (File, error) {
	c := derive.Config{Components: f.Components}
	for _, m := range f.MessageTypes {
		t, err := messageType(m)
		if err != nil {
			return File{}, err
		}
		c.MessageTypes = append(c.MessageTypes, t)
	}
	for _, r := range f.Routes {
		c.Routes = append(c.Routes, derive.PlatformRoute{Message: r.Message, Sender: r.Sender, SubID: r.SubID,
			Endpoint: r.Endpoint, ByMEID: r.MEID == meidMark})
	}
	if err := c.Check(); err != nil {
		return File{}, err
	}
	host := cmp.Or(f.Controls.Subscription.Host, f.Subscription.Host)
	return File{Config: c, URLs: f.urls(host)}, nil
}

func (f file) urls(submgr string) URLs {
	u := URLs{XApps: f.XApps, E2Ts: f.E2Ts}
	if submgr != "" {
		u.Subscriptions = "http://" + submgr + base + "/subscriptions"
	}
	if at, err := url.Parse(f.XApps); err == nil && at.Host != "" {
		u.Hooks = at.Scheme + "://" + at.Host + base + "/subscriptions"
	}
	if f.NBI != "" {
		u.Target = strings.TrimSuffix(f.NBI, "/") + base + "/handles/xapp-handle/"
	}
	return u
}

var submgrService = regexp.MustCompile(`^service-([a-z0-9-]+)-submgr-rmr(\.|$)`)

// SubmgrURL returns the URL of submgr's subscription list, or "" if it is unknown. If the file has no subscription host
// and SUBMAN has the standard Kubernetes Service name, it returns the URL that rtmgr would use. namespace defaults to
// that of SUBMAN.
func (f File) SubmgrURL(namespace string) string {
	for _, c := range slices.Backward(f.Config.Components) {
		if m := submgrService.FindStringSubmatch(c.FQDN); m != nil && c.Name == "SUBMAN" && f.URLs.Subscriptions == "" {
			return fmt.Sprintf("http://service-%[1]s-submgr-http.%[1]s:8088%s/subscriptions",
				cmp.Or(namespace, m[1]), base)
		}
	}
	return f.URLs.Subscriptions
}

// messageType parses NAME=number. It also accepts NAME==number, a typo in one entry of the RIC's stock file. rtmgr
// treats that entry as having no number.
func messageType(text string) (derive.MessageType, error) {
	name, number, _ := strings.Cut(text, "=")
	number = strings.TrimSpace(strings.TrimLeft(number, "="))
	n, err := strconv.ParseInt(number, 10, 32)
	if err != nil {
		return derive.MessageType{}, fmt.Errorf("messagetypes: %q is not NAME=number", text)
	}
	return derive.MessageType{Name: strings.TrimSpace(name), Number: int32(n)}, nil
}

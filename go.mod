module floe

go 1.26.0

require (
	al.essio.dev/pkg/shellescape v1.6.1 // quotes names and paths in the commands that floe prints
	github.com/KimMachineGun/automemlimit v1.0.2 // reads the cgroup memory limit, for the soft limit and the default of --queue-memory
	github.com/anishathalye/porcupine v1.3.1 // tests: judges recorded histories for linearizability
	github.com/dustin/go-humanize v1.1.0 // parses and prints sizes
	github.com/go-json-experiment/json v1.27.2 // encoding/json/v2 for Go 1.26: decodes a request body in one pass, and reads and quotes JSON for Slice
	github.com/gobwas/ws v1.6.1 // WebSocket handshakes and frames; lets many frames share one write
	github.com/golang/snappy v1.0.0 // parts of large route tables in the log; small, fast, without dependencies
	github.com/google/btree v1.1.3 // topics in copy-on-write trees that readers share; memberlist has it anyway
	github.com/google/go-cmp v0.7.0 // tests: differences in words
	github.com/hashicorp/go-hclog v1.6.3 // the log; raft and memberlist take it, too
	github.com/hashicorp/go-msgpack/v2 v2.1.5 // commands and snapshots in canonical form; raft has it anyway
	github.com/hashicorp/memberlist v0.7.0 // gossip: who lives, and where
	github.com/hashicorp/raft v1.8.0 // consensus

	// Raft's log on bbolt. Stay at v2.3.0 and never run `go get -u`: v2.3.1 imports the package
	// compat of go-metrics, which go-metrics v0.7.0 dropped, and raft v1.8.0 and memberlist v0.7.0
	// need that one. Together they don't build.
	github.com/hashicorp/raft-boltdb/v2 v2.3.0
	github.com/invopop/jsonschema v0.14.0 // tests: generates the schemas in openapi.json
	github.com/nats-io/nats.go v1.56.0 // tests and benchmarks: the real client of the NATS listener
	github.com/pelletier/go-toml/v2 v2.4.3 // the file --config names
	github.com/peterh/liner v1.2.3 // the shell: history and completion
	github.com/prometheus/client_golang v1.25.0 // /metrics
	github.com/prometheus/client_model v0.6.3 // filters /metrics by grant
	github.com/prometheus/common v0.75.0 // tests: reads metrics back
	github.com/rogpeppe/go-internal v1.16.0 // tests: testscript, command line sessions as files
	github.com/santhosh-tekuri/jsonschema/v6 v6.0.3 // tests: validates responses against them
	github.com/segmentio/asm v1.2.1 // base64 and checks for ASCII with vector instructions, for event streams
	github.com/spf13/cobra v1.10.2 // subcommands, help and completion
	github.com/spf13/pflag v1.0.10 // cobra's flags, whose values floe checks itself
	github.com/youmark/pkcs8 v0.0.0-20240726163527-a2c0da244d78 // encrypted PEM keys for IceSSL
	go.etcd.io/bbolt v1.5.1 // the database of the log: its check and its figures
	go.uber.org/goleak v1.3.0 // tests: no goroutine is left behind
	go.yaml.in/yaml/v3 v3.0.6 // the file of the old route manager is YAML; the maintained reader of it, without dependencies
	golang.org/x/mod v0.44.0 // tests: orders versions
	golang.org/x/net v0.65.0 // multicast for IceDiscovery; tests: checks that the in-memory network implements net.Conn
	golang.org/x/sync v0.25.0 // concurrent lookups of one name share a query
	golang.org/x/sys v0.51.0 // system calls: direct writes to sockets, network namespaces for failure runs
	golang.org/x/term v0.49.0 // terminal detection and size
	golang.org/x/text v0.45.0 // decodes UTF-16 configuration files
	golang.org/x/time v0.16.0 // limits the rate of RMR registrations
	golang.org/x/tools v0.54.0 // tests: loads packages for the mutation tester
	pgregory.net/rapid v1.3.0 // tests: models with random operations
	software.sslmate.com/src/go-pkcs12 v0.8.0 // PKCS#12 files for IceSSL
)

require (
	github.com/BurntSushi/toml v1.4.1-0.20240526193622-a339e1f7089c // indirect
	github.com/armon/go-metrics v0.4.1 // indirect
	github.com/bahlo/generic-list-go v0.2.0 // indirect
	github.com/beorn7/perks v1.0.1 // indirect
	github.com/boltdb/bolt v1.3.1 // indirect
	github.com/buger/jsonparser v1.1.2 // indirect
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	github.com/clipperhouse/uax29/v2 v2.7.0 // indirect
	github.com/fatih/color v1.13.0 // indirect
	github.com/gobwas/httphead v0.1.0 // indirect
	github.com/hashicorp/errwrap v1.1.0 // indirect
	github.com/hashicorp/go-immutable-radix v1.3.1 // indirect
	github.com/hashicorp/go-metrics v0.7.0 // indirect
	github.com/hashicorp/go-multierror v1.1.1 // indirect
	github.com/hashicorp/go-sockaddr v1.0.7 // indirect
	github.com/hashicorp/golang-lru v1.0.2 // indirect
	github.com/inconshreveable/mousetrap v1.1.0 // indirect
	github.com/klauspost/compress v1.20.1 // indirect
	github.com/mattn/go-colorable v0.1.12 // indirect
	github.com/mattn/go-isatty v0.0.14 // indirect
	github.com/mattn/go-runewidth v0.0.31 // indirect
	github.com/miekg/dns v1.1.73 // indirect
	github.com/munnerz/goautoneg v0.0.0-20191010083416-a7dc8b61c822 // indirect
	github.com/nats-io/nkeys v0.4.16 // indirect
	github.com/nats-io/nuid v1.0.1 // indirect
	github.com/pandatix/go-abnf v0.5.5 // indirect
	github.com/pb33f/ordered-map/v2 v2.3.1 // indirect
	github.com/pbnjay/memory v0.0.0-20210728143218-7b4eea64cf58 // indirect
	github.com/prometheus/procfs v0.22.0 // indirect
	github.com/sean-/seed v0.0.0-20170313163322-e2103e2c3529 // indirect
	go.yaml.in/yaml/v4 v4.0.0-rc.2 // indirect
	golang.org/x/crypto v0.62.0 // indirect
	golang.org/x/exp/typeparams v0.0.0-20231108232855-2478ac86f678 // indirect
	google.golang.org/protobuf v1.36.12 // indirect
	honnef.co/go/tools v0.8.2 // indirect
)

tool honnef.co/go/tools/cmd/staticcheck

package config

import (
	"regexp"
	"strings"
	"sync"
)

// row gives a verdict to the properties that its patterns match. In a pattern, * is any text, {A,B} is A or B, SERVICE
// is the service's name, and ADAPTER is an object adapter of the service or of IceBox. The first match wins.
type row struct {
	verdict  Verdict
	patterns string
	reason   string
	// harmless are values that make an unsupported or refused property irrelevant.
	harmless []string
}

var off = []string{"0"}

// table covers the properties of Ice 3.7 and 3.8.
var table = []struct {
	title string
	rows  []row
}{
	{"floe", []row{
		{Honoured, "Floe.ServiceAt", "the service's own addresses, for the import of its links; see --service-at of floe import icestorm", nil},
		{Honoured, "Floe.IceVersion", "3.7 or 3.8: the version whose rules apply, instead of the entry point's", nil},
		{Honoured, "Floe.*", "sets the flag of that name: Floe.AllowFrom is --allow-from", nil},
	}},
	{"IceStorm", []row{
		{Honoured, "SERVICE.InstanceName", "sets --ice-instance, which is fixed at a cluster's first start; a node does not start with another name", nil},
		{Honoured, "SERVICE.Flush.Timeout", "sets --flush-interval", nil},
		{Honoured, "SERVICE.Discard.Interval", "sets --discard-interval, and with 0 every failure counts; unlike IceStorm, floe delivers the events of an outage afterwards: floe policy set PATTERN --max-age 5s drops old ones", nil},
		{Honoured, "SERVICE.Send.Timeout", "sets --send-timeout, which with Ice 3.8 limits a whole call; -1 is no limit", nil},
		{Honoured, "SERVICE.Send.{QueueSizeMax,QueueSizeMaxPolicy}", "sets --queue-events and --queue-policy", nil},
		{Honoured, "SERVICE.Transient", "state is kept in a temporary directory, and durable policies, tokens and access rules are refused, unless the data directory already has state", nil},
		{Honoured, "SERVICE.LMDB.Path", "the database to import; in place of icebox, floe keeps its data in a subdirectory", nil},
		{Unsupported, "Freeze.DbEnv.*.DbHome", "floe cannot import a database of Ice 3.6; without LMDB.Path, it keeps its data in a subdirectory; irrelevant if the entry point names 3.7 or later, unless floe's state is already there", nil},
		{Honoured, "SERVICE.{NodeId,Nodes.*}", "the replicas form one cluster; in place of icebox, the peer port admits only their hosts and those of members", nil},
		{Honoured, "SERVICE.Node.Endpoints", "sets --peer, which uses the port for both TCP and UDP", nil},
		{Honoured, "SERVICE.Replicated{TopicManager,Publish}Endpoints", "the endpoints in direct proxies; by default those of up to five voters", nil},
		{Irrelevant, "SERVICE.Election.{Master,Election,Response}Timeout", "Raft elects the leader; see --timing", nil},
		{Irrelevant, "SERVICE.LMDB.MapSize", "floe's database has no fixed size", nil},
		{Irrelevant, "SERVICE.Trace.{Election,Replication,Subscriber,Topic,TopicManager}", "use --log-level", nil},
		{Irrelevant, "SERVICE.TopicManager.Proxy*", "only clients read it", nil},
	}},
	{"Object adapters", []row{
		{Unsupported, "SERVICE.Node.{PublishedEndpoints,PublishedHost}", "use --advertise", nil},
		{Irrelevant, "SERVICE.Node.{ProxyOptions,MessageSizeMax,MaxConnections,AllowedOrigins,ACM.*,Connection.*}", "nodes use floe's peer protocol, which has its own limits", nil},
		{Unsupported, "{Ice.Admin,IceBox.ServiceManager}.{AdapterId,ReplicaGroupId,ProxyOptions,RegisterProcess}", "only the Process facet is registered, with a direct proxy", nil},
		{Honoured, "ADAPTER.Endpoints", "listens there for this adapter's objects only; without a host, on --bind or, in place of icebox, on every interface", nil},
		{Honoured, "ADAPTER.{PublishedEndpoints,PublishedHost,ProxyOptions}", "applies to the proxies that floe hands out", nil},
		{Honoured, "ADAPTER.{AdapterId,ReplicaGroupId,Locator}", "the adapter is registered at the locator, and its proxies are indirect", nil},
		{Honoured, "ADAPTER.{MessageSizeMax,MaxConnections}", "limits each of the adapter's endpoints", nil},
		{Honoured, "ADAPTER.{ACM.Timeout,Connection.IdleTimeout}", "lowers --ice-heartbeat to half of it; idle clients stay connected", nil},
		{Honoured, "ADAPTER.AllowedOrigins", "a WebSocket client that sends another Origin header is rejected", nil},
		{Refused, "ADAPTER.Router", "floe cannot receive requests through a router", nil},
		{Unsupported, "ADAPTER.{ACM,ACM.*,Connection.*}", "floe always sends heartbeats; see --ice-heartbeat and --ice-read-timeout", nil},
		{Unsupported, "ADAPTER.{Locator,Router}.*", "settings of a single proxy are ignored", nil},
		{Irrelevant, "ADAPTER.ThreadPool.*", "floe has no thread pools, and keeps the order of each connection's events", nil},
	}},
	{"IceBox and the admin object", []row{
		{Honoured, "IceBox.Service.*", "each IceStorm service runs as one node; other services cannot run", nil},
		{Honoured, "IceBox.InheritProperties", "services inherit the properties of IceBox; one without a file of its own always does", nil},
		{Honoured, "IceBox.PrintServicesReady Ice.{PrintAdapterReady,PrintProcessId}", "printed on standard output", nil},
		{Honoured, "IceBox.UseSharedCommunicator.*", "names the service's admin facets; refused if several services share properties this way", nil},
		{Honoured, "IceBox.InstanceName Ice.Admin.{Enabled,Facets,InstanceName,ServerId}", "configures the admin object", nil},
		{Irrelevant, "IceBox.LoadOrder Ice.Admin.DelayCreation", "services start together, and the admin object after them", nil},
		{Unsupported, "Ice.Admin.Logger.*", "the Logger facet keeps the last 200 messages of the process", nil},
		{Unsupported, "IceMX.Metrics.*.RetainDetached", "metrics cover only existing topics and subscribers", off},
		{Unsupported, "IceMX.Metrics.*.Map.{Connection,ConnectionEstablishment,Dispatch,EndpointLookup,Invocation,Thread}.*", "only the Topic and Subscriber maps exist; see /metrics", nil},
		{Honoured, "IceMX.Metrics.*.{GroupBy,Disabled,Accept.*,Reject.*}", "defines a view of the Topic and Subscriber maps", nil},
	}},
	{"IceSSL", []row{
		{Honoured, "Ice.Plugin.IceSSL{,.cpp}", "TLS is built in", nil},
		{Honoured, "IceSSL.{CertFile,KeyFile,Password,DefaultDir}", "one certificate, as PEM or PKCS#12; reloaded when it changes", nil},
		{Honoured, "IceSSL.{CAs,CertAuthFile,CertAuthDir,UsePlatformCAs}", "the trusted CAs: a PEM file, a hashed directory or the system's", nil},
		{Honoured, "IceSSL.{VerifyPeer,VerifyDepthMax,CheckCertName}", "peers are verified as in the file's version of Ice; by default clients need a certificate", nil},
		{Honoured, "IceSSL.TrustOnly{,.Client,.Server,.Server.*}", "peers are accepted or rejected by their subject", nil},
		{Honoured, "IceSSL.{Protocols,ProtocolVersionMin,ProtocolVersionMax}", "selects among TLS 1.2 and 1.3", nil},
		{Refused, "IceSSL.Ciphers", "floe cannot apply an OpenSSL cipher list; remove it to use Go's default cipher suites", []string{"ALL", "DEFAULT"}},
		{Refused, "IceSSL.SecurityLevel", "floe cannot enforce an OpenSSL security level", []string{"0", "1"}},
		{Refused, "IceSSL.{RevocationCheck,CheckCRL}", "floe does not check revocation; reject subjects with IceSSL.TrustOnly", off},
		{Refused, "IceSSL.CertVerifier", "floe cannot load a certificate verifier", nil},
		{Unsupported, "IceSSL.{CertificateRevocationListFiles,RevocationCheckCacheOnly}", "no effect without IceSSL.RevocationCheck, which floe refuses", nil},
		{Unsupported, "IceSSL.{Alias,CertStore*,FindCert*,Keychain*,Keystore*,Truststore*,PasswordCallback}", "use IceSSL.CertFile, IceSSL.CAs and IceSSL.Password", nil},
		{Irrelevant, "IceSSL.{DH.*,DHParams,EntropyDaemon,InitOpenSSL,PasswordRetryMax,Random,SchannelStrongCrypto}", "tunes a TLS library that floe does not use", nil},
	}},
	{"Ice", []row{
		{Honoured, "Ice.Config", "as an argument, names the files to read", nil},
		{Honoured, "Ice.MessageSizeMax", "sets --message-size-max; below 1, the protocol's limit of 2 GiB", nil},
		{Honoured, "Ice.Default.{Protocol,Host}", "completes the endpoints in the configuration", nil},
		{Honoured, "Ice.Default.EncodingVersion", "applies to the proxies that floe hands out", nil},
		{Honoured, "Ice.Default.Locator", "sets --ice-locator", nil},
		{Honoured, "Ice.Default.{EndpointSelection,PreferSecure} Ice.Override.Secure", "selects the endpoints of outgoing connections", nil},
		{Honoured, "Ice.{Default,Override}.Timeout", "raises --ice-read-timeout, as does -t in the Publish endpoints", nil},
		{Honoured, "Ice.ACM.{,Client.,Server.}Timeout Ice.Connection.{Client,Server}.IdleTimeout", "lowers --ice-heartbeat to half of it; idle clients stay connected", nil},
		{Honoured, "Ice.ACM.{,Client.}Close", "with Ice 3.7, whether a silent subscriber that owes a reply fails after the ACM timeout", nil},
		{Honoured, "Ice.Connection.Client.{EnableIdleCheck,ConnectTimeout}", "with Ice 3.8, when a subscriber that is silent or accepts no connection fails", nil},
		{Honoured, "Ice.{IPv4,IPv6,PreferIPv6Address}", "selects the addresses of listeners; outgoing connections use either version", nil},
		{Honoured, "Ice.UDP.RcvSize", "the receive buffer of udp endpoints", nil},
		{Honoured, "Ice.{StdOut,StdErr,LogFile,Nohup}", "applies when floe runs in place of icebox", nil},
		{Honoured, "Ice.ChangeUser", "refused unless floe already runs as that user", nil},
		{Refused, "Ice.Default.Router Ice.{HTTP,SOCKS}ProxyHost", "floe would connect directly and bypass it", nil},
		{Unsupported, "Ice.{HTTP,SOCKS}ProxyPort Ice.Default.SourceAddress", "floe connects directly, from the address that the system picks", nil},
		{Unsupported, "Ice.Default.{Locator,Router}.*", "settings of a single proxy are ignored", nil},
		{Unsupported, "Ice.{ACM,ACM.*,Connection.*}", "floe always sends heartbeats; see --ice-heartbeat, --ice-read-timeout and --send-timeout", nil},
		{Unsupported, "Ice.Default.InvocationTimeout Ice.Override.{Close,Connect}Timeout", "use --send-timeout", []string{"-1"}},
		{Unsupported, "Ice.Default.LocatorCacheTimeout Ice.BackgroundLocatorCacheUpdates", "floe asks the locator again after a failure, or as the QoS locatorCacheTimeout says", []string{"-1"}},
		{Unsupported, "Ice.RetryIntervals", "the QoS retryCount controls retries", off},
		{Unsupported, "Ice.Override.Compress Ice.Compression.Level", "floe reads compressed requests but sends none", off},
		{Unsupported, "Ice.BatchAutoFlush{,Size}", "floe splits batches at about 128 KiB", nil},
		{Unsupported, "Ice.ServerIdleTime", "floe does not stop when it is idle", off},
		{Unsupported, "Ice.ToStringMode", "identities are always written in Unicode mode", []string{"Unicode"}},
		{Unsupported, "Ice.{UseSyslog,UseSystemdJournal,UseOSLog,Syslog*,EventLog.Source,LogFile.SizeMax}", "floe logs to standard error or one file", off},
		{Irrelevant, "Ice.Plugin.Ice{TCP,UDP,WS} Ice.{InitPlugins,PluginLoadOrder}", "the transports are built in", nil},
		{Honoured, "Ice.Plugin.Ice{,Locator}Discovery{,.cpp}", discoveryReason, nil},
		{Honoured, "Ice{,Locator}Discovery.{Address,Port,Interface,Lookup,Timeout,RetryCount,Reply.Endpoints,Reply.Published*} " +
			"IceDiscovery.{DomainId,LatencyMultiplier,Multicast.Endpoints} IceLocatorDiscovery.InstanceName", "configures the plug-in, if it is loaded", nil},
		{Irrelevant, "Ice{,Locator}Discovery.{Locator,Reply}.* IceDiscovery.Multicast.* IceLocatorDiscovery.{RetryDelay,Trace.*}", "tunes a part of the plug-in that floe does not need", nil},
		{Unsupported, "Ice.Plugin.*", "floe cannot load plug-ins", nil},
		{Irrelevant, "{Ice,IceBox,IceSSL}.Trace.* Ice.{Warn.*,PrintStackTraces,ProgramName,LogStdErr.Convert}", "floe has its own log; see --log-level", nil},
		{Irrelevant, "Ice.{ThreadPool.*,ThreadPriority}", "floe has no thread pools, and keeps the order of each connection's events", nil},
		{Irrelevant, "Ice.{TCP.Backlog,TCP.RcvSize,TCP.SndSize,UDP.SndSize}", "the system sizes these buffers", nil},
		{Irrelevant, "Ice.{AcceptClassCycles,ClassGraphDepthMax,CollectObjects,Default.SlicedFormat,SliceLoader.*}", "events are forwarded without decoding", nil},
		{Irrelevant, "Ice.{CacheMessageBuffers,ClientAccessPolicyProtocol,ConsoleListener,Default.CollocationOptimized,Default.Package} " +
			"Ice.{FactoryAssemblies,ImplicitContext,NullHandleAbort,Package.*,PreloadAssemblies} " +
			"Ice.{ThreadInterruptSafe,UseApplicationClassLoader,WS.MaxBufferedAmount}", "concerns application code or another language", nil},
	}},
}

type matcher struct {
	*regexp.Regexp
	row *row
}

var matchers = sync.OnceValue(func() []matcher {
	syntax := strings.NewReplacer(
		"ADAPTER", `(?:\x00\.(?:TopicManager|Publish|Node)|Ice\.Admin|IceBox\.ServiceManager)`, "SERVICE", `\x00`,
		".", `\.`, "*", ".*", "{", "(?:", "}", ")", ",", "|", " ", "|")
	var all []matcher
	for _, section := range table {
		for i, r := range section.rows {
			all = append(all, matcher{regexp.MustCompile("^(?:" + syntax.Replace(r.patterns) + ")$"), &section.rows[i]})
		}
	}
	return all
})

// lookUpRow returns the table row of a property, or nil. prefix is the prefix of the service's own properties.
func lookUpRow(name, prefix string) *row {
	if r := serviceRow(name, prefix); r != nil {
		return r
	}
	return matchRow(name)
}

// serviceRow is lookUpRow for the service's own properties only.
func serviceRow(name, prefix string) *row {
	if rest, own := strings.CutPrefix(name, prefix); own {
		return matchRow("\x00." + rest)
	}
	return nil
}

func matchRow(name string) *row {
	for _, m := range matchers() {
		if m.MatchString(name) {
			return m.row
		}
	}
	return nil
}

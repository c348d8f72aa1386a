package proto

// EndpointType is the type of an endpoint on the wire.
type EndpointType int16

// The endpoint types this package understands.
const (
	EndpointTCP EndpointType = 1
	EndpointSSL EndpointType = 2
	EndpointUDP EndpointType = 3
	EndpointWS  EndpointType = 4
	EndpointWSS EndpointType = 5
)

// Infinite is the timeout of an endpoint that never times out.
const Infinite int32 = -1

// DefaultTimeout is the timeout, in milliseconds, of an endpoint string that has no -t option.
const DefaultTimeout int32 = 60000

// Endpoint is one address of a proxy.
type Endpoint struct {
	Type     EndpointType
	Host     string // name or address; may be empty
	Port     int32
	Timeout  int32 // milliseconds, or Infinite; not for udp
	Compress bool
	Resource string // ws and wss only

	// These options exist only in endpoint strings, and are never encoded.
	SourceAddress string
	Interface     string // udp only
	TTL           int32  // udp only; 0 if not set
	Connect       bool   // udp only

	// Raw is the body of an endpoint with an unknown type or encoding, and nil for all others. RawEncoding is its
	// encoding version. Both are re-encoded unchanged.
	Raw         []byte
	RawEncoding Version
}

// Opaque reports whether the endpoint has an unknown type or encoding, so that it can only be passed on.
func (e *Endpoint) Opaque() bool { return e.Raw != nil }

func (t EndpointType) known() bool { return t >= EndpointTCP && t <= EndpointWSS }

// websocket reports whether t is ws or wss.
func (t EndpointType) websocket() bool { return t == EndpointWS || t == EndpointWSS }

// Endpoint reads an endpoint.
func (d *Decoder) Endpoint() Endpoint {
	e := Endpoint{Type: EndpointType(d.Int16())}
	encaps := d.Encapsulation()
	if d.err != nil {
		return Endpoint{}
	}
	if err := e.decode(encaps); err != nil {
		d.fail("endpoint: " + err.Error())
		return Endpoint{}
	}
	return e
}

// decode fills e, whose Type is set, from its encapsulation.
func (e *Endpoint) decode(encaps []byte) error {
	version := EncapsulationVersion(encaps)
	if !e.Type.known() || !version.supported() {
		e.RawEncoding = version
		e.Raw = append([]byte{}, encaps[encapsHeader:]...)
		return nil
	}
	d := Decoder{buf: encaps, off: encapsHeader, encoding: version}
	e.Host = d.String()
	e.Port = d.Int32()
	if e.Type != EndpointUDP {
		e.Timeout = d.Int32()
	} else if version == Encoding10 {
		d.Next(4) // skip the protocol and encoding versions
	}
	e.Compress = d.Bool()
	if e.Type.websocket() {
		e.Resource = d.String()
	}
	return d.Finish()
}

// AppendEndpoint appends e in the given encoding. An opaque endpoint keeps its own encoding.
func AppendEndpoint(dst []byte, e *Endpoint, encoding Version) []byte {
	dst = AppendInt16(dst, int16(e.Type))
	if e.Opaque() {
		dst, start := BeginEncapsulation(dst, e.RawEncoding)
		return EndEncapsulation(append(dst, e.Raw...), start)
	}
	dst, start := BeginEncapsulation(dst, encoding)
	dst = AppendString(dst, e.Host)
	dst = AppendInt32(dst, e.Port)
	if e.Type != EndpointUDP {
		dst = AppendInt32(dst, e.Timeout)
	} else if encoding == Encoding10 {
		dst = append(dst, 1, 0, 1, 0)
	}
	dst = AppendBool(dst, e.Compress)
	if e.Type.websocket() {
		dst = AppendString(dst, e.Resource)
	}
	return EndEncapsulation(dst, start)
}

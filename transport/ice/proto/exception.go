package proto

// Type ids of the user exceptions of IceStorm.
const (
	TypeTopicExists       = "::IceStorm::TopicExists"
	TypeNoSuchTopic       = "::IceStorm::NoSuchTopic"
	TypeLinkExists        = "::IceStorm::LinkExists"
	TypeNoSuchLink        = "::IceStorm::NoSuchLink"
	TypeAlreadySubscribed = "::IceStorm::AlreadySubscribed"
	TypeInvalidSubscriber = "::IceStorm::InvalidSubscriber"
	TypeBadQoS            = "::IceStorm::BadQoS"
	TypeReapWouldBlock    = "::IceStorm::ReapWouldBlock"
)

// UserException is a user exception with no base and at most one string member, which covers all of IceStorm's.
type UserException struct {
	TypeID string
	Detail string // the name or reason, for the exceptions of IceStorm
	// Members holds the encoded members of a decoded exception's first slice. It aliases the message.
	Members []byte
}

// TopicExists is thrown by create() if the topic already exists.
func TopicExists(name string) *UserException { return newException(TypeTopicExists, name) }

// NoSuchTopic is thrown by retrieve() if the topic does not exist.
func NoSuchTopic(name string) *UserException { return newException(TypeNoSuchTopic, name) }

// LinkExists is thrown by link() if the link already exists. name is the target topic's name.
func LinkExists(name string) *UserException { return newException(TypeLinkExists, name) }

// NoSuchLink is thrown by unlink() if there is no such link. name is the target topic's name.
func NoSuchLink(name string) *UserException { return newException(TypeNoSuchLink, name) }

// AlreadySubscribed is thrown by subscribeAndGetPublisher.
func AlreadySubscribed() *UserException { return newException(TypeAlreadySubscribed, "") }

// InvalidSubscriber is thrown by subscribeAndGetPublisher.
func InvalidSubscriber(reason string) *UserException {
	return newException(TypeInvalidSubscriber, reason)
}

// BadQoS is thrown by subscribeAndGetPublisher.
func BadQoS(reason string) *UserException { return newException(TypeBadQoS, reason) }

// ReapWouldBlock is thrown by IceStorm's internal reap() operation.
func ReapWouldBlock() *UserException { return newException(TypeReapWouldBlock, "") }

func newException(id, detail string) *UserException {
	return &UserException{TypeID: id, Detail: detail}
}

// Error returns the type id and the detail, if any.
func (e *UserException) Error() string {
	if e.Detail == "" {
		return e.TypeID
	}
	return e.TypeID + ": " + e.Detail
}

// hasDetail reports whether exceptions of this type have a string member.
func hasDetail(typeID string) bool {
	switch typeID {
	case TypeTopicExists, TypeNoSuchTopic, TypeLinkExists, TypeNoSuchLink, TypeInvalidSubscriber, TypeBadQoS:
		return true
	}
	return false
}

// Slice flags of encoding 1.1.
const (
	flagHasSize   = 0x10
	flagLastSlice = 0x20
)

// AppendUserException appends a Reply message with one of IceStorm's exceptions. encoding is the encoding of the
// request's parameters. In 1.1 it uses the compact format, like a server with default settings.
func AppendUserException(dst []byte, id int32, encoding Version, e *UserException) []byte {
	dst, start := BeginReply(dst, id, StatusUserException)
	dst, encaps := BeginEncapsulation(dst, writable(encoding))
	if writable(encoding) == Encoding10 {
		dst = appendException10(dst, e)
	} else {
		dst = append(dst, flagLastSlice)
		dst = AppendString(dst, e.TypeID)
		dst = appendDetail(dst, e)
	}
	return PatchSize(EndEncapsulation(dst, encaps), start, 0)
}

func appendException10(dst []byte, e *UserException) []byte {
	dst = append(dst, 0) // uses no classes
	dst = AppendString(dst, e.TypeID)
	slice := len(dst)
	dst = append(dst, 0, 0, 0, 0)
	return EndEncapsulation(appendDetail(dst, e), slice) // a slice size has the same format
}

func appendDetail(dst []byte, e *UserException) []byte {
	if hasDetail(e.TypeID) {
		return AppendString(dst, e.Detail)
	}
	return dst
}

// ParseUserException decodes the encapsulation of a UserException reply, in the compact or sliced format or in encoding
// 1.0. If the exception has base types, only the most derived slice is returned.
func ParseUserException(encaps []byte) (UserException, error) {
	d, err := OpenEncapsulation(encaps)
	if err != nil {
		return UserException{}, err
	}
	flags := d.Byte()
	if d.encoding == Encoding10 {
		flags = flagHasSize // in 1.0, the first byte only says whether classes are used
	}
	e := UserException{TypeID: d.String()}
	e.Members = d.sliceMembers(flags)
	if hasDetail(e.TypeID) {
		members := Decoder{buf: e.Members, encoding: d.encoding}
		e.Detail = members.String()
		if d.err == nil {
			d.err = members.err
		}
	}
	return e, d.err
}

// sliceMembers returns the encoded members of a slice. Without a size field, they extend to the end of the data.
func (d *Decoder) sliceMembers(flags byte) []byte {
	if flags&flagHasSize == 0 {
		return d.Next(d.Left())
	}
	size := d.Int32()
	return d.Next(int(size) - 4)
}

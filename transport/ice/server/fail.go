package server

import (
	"errors"

	"floe/transport/ice/proto"
)

// AppendError appends the reply for err. A *proto.UserException, *proto.NotExistError or *proto.UnknownError is sent as
// such. A malformed parameter or an unsupported encoding becomes UnknownLocalException, and any other error becomes
// UnknownException.
func AppendError(dst []byte, r *Request, err error) []byte {
	var user *proto.UserException
	if errors.As(err, &user) {
		return proto.AppendUserException(dst, r.ID, r.Encoding(), user)
	}
	var missing *proto.NotExistError
	if errors.As(err, &missing) {
		return proto.AppendReply(dst, &proto.Reply{ID: r.ID, Status: missing.Status,
			Identity: missing.Identity, Facet: missing.Facet, Operation: missing.Operation})
	}
	var unknown *proto.UnknownError
	if errors.As(err, &unknown) {
		return proto.AppendUnknown(dst, r.ID, unknown.Status, unknown.Text)
	}
	if badParameters(err) {
		return proto.AppendUnknown(dst, r.ID, proto.StatusUnknownLocalException, err.Error())
	}
	return proto.AppendUnknown(dst, r.ID, proto.StatusUnknownException, err.Error())
}

func badParameters(err error) bool {
	var decode *proto.DecodeError
	var encoding *proto.UnsupportedEncodingError
	return errors.As(err, &decode) || errors.As(err, &encoding) || errors.Is(err, proto.ErrEncapsulation)
}

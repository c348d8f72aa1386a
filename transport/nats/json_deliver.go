package nats

import (
	"floe/topics/subject"
	"floe/transport/native"
	"floe/transport/typed"
)

const jsonNeedsHeaders = "JSON needs a client with headers"

// jsonEncoding is the part of an encoder that converts messages to JSON.
type jsonEncoding struct {
	// Scratch buffers for one message.
	subject, header, json []byte
	// large is the rest of a payload that takes several writes, or nil.
	large *typed.Large
}

// jsonMessages encodes the messages of a JSON subscription, until it has none left or the buffer holds writeBytes.
func (e *encoder) jsonMessages(o *output, d *native.Delivery) {
	e.subject = append(append(e.subject[:0], subject.JSONPrefix...), d.Subject...)

	var m native.Msg
	for len(e.buf) < writeBytes {
		if e.large != nil {
			e.continueLarge()
		} else if d.Next(&m) {
			e.jsonMessage(o, d, &m)
		} else {
			return
		}
	}
}

func (e *encoder) jsonMessage(o *output, d *native.Delivery, m *native.Msg) {
	call := m.Call()
	operation, encaps := call.Event()
	var err error
	e.json, e.large, err = o.toJSON.AppendJSON(e.json[:0], d.Subject, operation, encaps)
	if err != nil && native.IsAnswer(m.Reply) {
		o.client.FailUnconverted(m.Reply, err) // a worker would acknowledge an empty message
		o.toJSON.CountAttempt()
		return
	}
	if err != nil {
		o.toJSON.Report(err)
	}

	header := e.jsonHeader(o, &call, err)
	size := len(header) + len(e.json)
	if e.large != nil {
		size += e.large.Len()
	}

	e.buf = appendControl(e.buf, e.subject, d.ID, m.Reply, len(header), size)
	e.buf = append(append(e.buf, header...), e.json...)
	if e.large == nil {
		e.buf = append(e.buf, "\r\n"...)
	}
}

// jsonHeader returns the header block of a converted message. failure is nil unless the JSON is missing.
func (e *encoder) jsonHeader(o *output, call *native.Call, failure error) []byte {
	if !o.headers.Load() { // a second CONNECT can turn them off
		return nil
	}

	e.header = call.AppendJSONHeader(e.header[:0], failure)
	if library := o.client.Library(); library != nil {
		return library.Readable(e.header, &e.escaped)
	}
	return e.header
}

func (e *encoder) continueLarge() {
	e.buf = e.large.AppendNext(e.buf)
	if e.large.Len() == 0 {
		e.buf = append(e.buf, "\r\n"...)
		e.large = nil
	}
}

package metadata

import (
	"errors"

	"github.com/whippetmq/whippet/wire"
)

// Validate decodes a client's request for the metadata log and checks everything that does not depend on the state: what comes after
// can be refused, but can break nothing. It must be called before a [Command] is submitted. nil means: propose it.
//
// The error is a [*StatusError] or, for an operation that no client may send, an [*EvictionError]. Codes:
//
//   - 3: the body does not decode, or the operation does not belong to the metadata log;
//   - 5: known, and the log has no such entries;
//   - 2015: too many partitions in one request, or none where some are needed;
//   - 4041, 4042, 4043, 1019: an option that does not exist or may not be updated, a bad value, too large a block, a topic that is
//     smaller than its segments.
func Validate(op wire.Operation, body []byte) error {
	_, err := parse(op, body, proposer{defaults: wire.DefaultTopicOptions()})
	return err
}

// parse is Validate and gives the body of the entry; nil for Register and Logout, which have nothing to read.
func parse(op wire.Operation, body []byte, p proposer) (operation, error) {
	switch {
	case op.Internal(), serverOperation(op):
		return nil, &EvictionError{Reason: wire.EvictInvalidRequestOperation}
	case op == wire.OpRegister, op == wire.OpLogout:
		return nil, nil
	}
	o, err := decode(op, body, p)
	switch {
	case err != nil:
		return nil, err
	case o == nil:
		return nil, &StatusError{Code: wire.ErrFeatureUnavailable}
	}
	return o, nil
}

// decode reads a client's body. It gives nil for the operations that the log does not have yet.
func decode(op wire.Operation, body []byte, p proposer) (operation, error) {
	req, ok := NewRequest(op)
	if !ok || !Accepts(op) {
		return nil, &StatusError{Code: wire.ErrInvalidCommand}
	}
	if err := req.Decode(body); err != nil {
		return nil, refuse(err)
	}
	o, ok := newOperation(replyOperation(op)).(requested)
	if !ok {
		return nil, nil
	}
	return o, o.from(req, p)
}

func target(stream, topic wire.Identifier) topicTarget {
	return topicTarget{stream: stream.Clone(), topic: topic.Clone()}
}

// perRequest checks a number of partitions against the bounds of one request.
func perRequest(n, low uint32) error {
	if n < low || n > maxPartitionsPerRequest {
		return &StatusError{Code: wire.ErrTooManyPartitions}
	}
	return nil
}

// noOptions refuses options where the catalog is empty: streams and users.
func noOptions(o wire.Options) error {
	if len(o) > 0 {
		return &StatusError{Code: wire.ErrUnsupportedOptionKey, Cause: errors.New(o[0].Key)}
	}
	return nil
}

// refuse turns a decoder's error into what a client is told.
func refuse(err error) error {
	return &StatusError{Code: wire.StatusOf(err), Cause: err}
}

// decodeBody reads the whole body of a command that is in the log's own encoding.
func decodeBody(body []byte, decode func(*reader)) error {
	r := newReader(body)
	decode(r)
	r.End()
	if !r.OK() {
		return &StatusError{Code: wire.ErrInvalidCommand, Cause: r.err(0)}
	}
	return nil
}

// translate makes the body of the entry from a command that passed Validate.
func (m *Machine) translate(cmd *Command) (operation, error) {
	switch {
	case serverOperation(cmd.Operation):
		body := newOperation(cmd.Operation)
		return body, decodeBody(cmd.Body, body.decode)
	case cmd.Operation == wire.OpRegister:
		return m.newRegister(cmd)
	case cmd.Operation == wire.OpLogout:
		return new(logout), nil
	}
	p := m.proposer
	p.secret = cmd.Secret
	return parse(cmd.Operation, cmd.Body, p)
}

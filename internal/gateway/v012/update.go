package v012

import (
	"slices"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// DecodeUpdateResource decodes the body of OpUpdateResource. It checks that the update changes something and names no option twice, but
// not the options themselves.
func DecodeUpdateResource(body []byte) (command.UpdateResource, error) {
	r := newReader(body)
	q := command.UpdateResource{Scope: wire.OptionScope(r.U8())}
	switch q.Scope {
	case wire.ScopeTopic:
		q.Stream, q.Topic = r.identifier(), r.identifier()
	case wire.ScopeStream:
		q.Stream = r.identifier()
	case wire.ScopeUser:
		q.User = r.identifier()
	default:
		r.require(false, "unknown resource scope")
	}
	for n := r.U8(); n > 0 && r.OK(); n-- {
		key := r.name()
		r.require(!slices.Contains(q.Reset, key), "an option is reset twice")
		q.Reset = append(q.Reset, key)
	}
	if r.OK() {
		r.Fail(q.Set.Decode(r.Rest()))
	}
	for _, o := range q.Set {
		r.require(!slices.Contains(q.Reset, o.Key), "an option is both set and reset")
	}
	r.require(len(q.Set)+len(q.Reset) > 0, "the update sets and resets nothing")
	return q, r.Err()
}

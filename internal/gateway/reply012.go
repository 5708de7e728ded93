package gateway

import (
	"encoding/binary"

	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// appendPayload012 appends the result of a request in the layout of protocol 0.12.
func (r *Reply) appendPayload012(payload wire.Reply) {
	options := r.c.f.Broker.Options()
	switch p := payload.(type) {
	case *wire.Stats:
		count, limit := r.c.f.Broker.OpenFiles()
		r.frame = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(p.Append(r.frame), count), limit)
	case *wire.Roster:
		r.frame = v012.AppendRoster(r.frame, p, r.c.client.ReplicaID)
	case *wire.Streams:
		for i := range p.Streams {
			r.frame = v012.AppendStream(r.frame, &p.Streams[i], options.Stream())
		}
	case *wire.StreamDetails:
		r.completeTopics012(wire.ID(p.ID), p.Topics)
		r.frame = v012.AppendStreamDetails(r.frame, p, options.Stream())
	case *wire.Topics:
		r.completeTopics012(r.stream, p.Topics)
		r.frame = v012.AppendTopics(r.frame, p.Topics)
	case *wire.TopicDetails:
		completeTopic012(options, r.stream, &p.Topic)
		placements := r.c.f.Broker.Placements
		if r.code == wire.CodeGetTopic && r.version >= v012.Version2 { // only a read may wait for other nodes
			placements = r.c.f.Broker.PlacementsInSync
		}
		r.frame = v012.AppendTopicDetails(r.frame, r.version, p, placements(r.stream, p))
	case *wire.Users:
		for i := range p.Users {
			r.frame = v012.AppendUser(r.frame, &p.Users[i])
		}
	case *wire.UserDetails:
		r.frame = v012.AppendUserDetails(r.frame, p)
	default:
		r.frame = p.Append(r.frame)
	}
}

// completeTopic012 gives a topic all options of the catalog, each in the catalog's kind.
func completeTopic012(options metadata.OptionView, stream wire.Identifier, t *wire.Topic) {
	t.Options = metadata.CanonicalOptions(t.Options)
	options.Of(stream, t.ID).CompleteTopic(t)
}

// appendOutcome012 appends the result of a change of the metadata, which the broker has in the encoding of package wire.
func (r *Reply) appendOutcome012(o *broker.Outcome) error {
	var payload wire.Reply
	switch r.code {
	case wire.CodeCreateStream:
		payload = new(wire.StreamDetails)
	case wire.CodeCreateTopic:
		payload = new(wire.TopicDetails)
	case wire.CodeCreateUser:
		payload = new(wire.UserDetails)
	default:
		r.frame = append(r.frame, o.Reply...)
		return nil
	}
	if err := payload.Decode(o.Reply); err != nil {
		return status(wire.ErrCannotSerializeResource)
	}
	r.appendPayload012(payload)
	return nil
}

// markCommitted012 decides whether the outcome is the final result of a committed operation. A client that has repeated a request trusts
// only such a reply, which must also name a log position.
func (r *Reply) markCommitted012(o *broker.Outcome) {
	h := &r.head
	if o.Index == 0 && o.Receipt != 0 { // a repeated or refused write
		h.Op, h.Commit = o.Receipt, o.Receipt
	}
	r.committed = h.Operation != wire.OpNonReplicated && h.Op != 0 && wire.StatusOf(o.Err) != wire.ErrTransientNotCommitted
}

// errorCode returns the code that a client of the reply's protocol version gets for an error.
func (r *Reply) errorCode(err error) wire.ErrorCode {
	switch code := wire.StatusOf(err); {
	case !is012(r.version), code == command.ErrMirrorTopic, code == command.ErrImportPending, code == command.ErrRenameLiftsRevocation:
		return command.Coarse(code)
	case code == wire.ErrRequestAlreadyApplied:
		return command.ErrRequestTooOld
	case code == wire.ErrResourceNotFound && r.head.Operation.Partition(): // the client then looks the partition up again
		return command.ErrStaleIncarnation
	default:
		return code
	}
}

package route

import (
	"context"
	"errors"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/node/cluster"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/replica"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Commit has the metadata leader commit a command, and waits for the result. If ctx ends first, the status is 58 if no log admitted the
// command and 57 otherwise. cmd.Done is not used. The body must not change before Commit returns or, after 57, at all.
func (r *Router) Commit(ctx context.Context, cmd *metadata.Command) (res metadata.Result) {
	req := encodeCommand(cmd)
	ctx = metadata.WithPins(ctx, cmd.Pins)
	req.Address, req.Pins = cmd.Address, metadata.PinsOf(ctx)
	reply, code := r.retry(ctx, call{
		group: r.cfg.Store.Metadata(), need: Leader, request: req,
		serve: func() wire.ErrorCode {
			if res = r.commitLocally(ctx, cmd); store.NotAdmitted(res.Err) {
				return wire.ErrTransientNotAccepted
			}
			return 0 // any other outcome is in res
		},
	})
	if code == 0 && reply != nil {
		res, code = decodeResult(reply)
	}
	if code != 0 {
		return metadata.Result{Err: code, ReplyOperation: cmd.Operation}
	}
	return res
}

func (r *Router) commitLocally(ctx context.Context, cmd *metadata.Command) metadata.Result {
	done := make(chan metadata.Result, 1)
	err := r.Propose(ctx, &metadata.Command{
		Client: cmd.Client, Session: cmd.Session, Request: cmd.Request, Stamp: cmd.Stamp, User: cmd.User, Node: cmd.Node, Address: cmd.Address,
		Operation: cmd.Operation, Body: cmd.Body, Secret: cmd.Secret, Now: r.cfg.Clock.Now(), Done: func(res metadata.Result) { done <- res },
		Pins: metadata.PinsOf(ctx), Groups: cmd.Groups,
	})
	if errors.Is(err, wire.ErrTransientNotAccepted) {
		err = replica.ErrNotAdmitted
	} else if err == nil {
		select {
		case res := <-done:
			return res
		case <-ctx.Done():
			err = wire.ErrTransientNotCommitted
		}
	}
	return metadata.Result{Err: err, ReplyOperation: cmd.Operation}
}

func (r *Router) serveCommand(ctx context.Context, req *cluster.Request, answer func(*cluster.Reply)) *cluster.Reply {
	meta := r.cfg.Store.Metadata()
	if rejected := rejectUnlessLeader(ctx, meta); rejected != nil {
		return rejected
	}
	cmd, ok := decodeCommand(req)
	if !ok {
		return invalidRequest()
	}
	cmd.Now = r.cfg.Clock.Now()
	cmd.Done = func(res metadata.Result) {
		if store.NotAdmitted(res.Err) {
			answer(rejection(meta, wire.ErrTransientNotAccepted))
			return
		}
		if res.Denial != nil && req.Address.IsValid() { // only a request with an address expects it
			res.Payload = res.Denial.Append(nil)
		}
		if refusal, ok := errors.AsType[*wire.Refusal](res.Err); ok {
			res.Payload = []byte(refusal.Reason)
		}
		answer(encodeResult(&res, meta.Leadership().Term))
	}
	if err := r.Propose(ctx, cmd); err != nil {
		return rejection(meta, err)
	}
	return nil
}

// commandPrefix precedes a forwarded command's password hash and body: stamp 16, node u8, flags u8 (1 = verified), revision u64,
// hash length u32.
const commandPrefix = 30

func encodeCommand(cmd *metadata.Command) *cluster.Request {
	body := wire.AppendU128(make([]byte, 0, commandPrefix+len(cmd.Secret.Hash)+len(cmd.Body)), cmd.Stamp)
	flags := byte(0)
	if cmd.Secret.Verified {
		flags = 1
	}
	body = append(body, cmd.Node, flags)
	body = le.AppendUint64(body, cmd.Secret.Revision)
	body = le.AppendUint32(body, uint32(len(cmd.Secret.Hash)))
	body = append(append(body, cmd.Secret.Hash...), cmd.Body...)
	return &cluster.Request{
		Operation: cmd.Operation, Client: cmd.Client, User: cmd.User, Session: cmd.Session, Request: cmd.Request, Groups: cmd.Groups,
		Group: group.Metadata, Body: body, Large: cmd.Operation == metadata.OpCreateACLs || cmd.Operation == metadata.OpDeleteACLs,
	}
}

func decodeCommand(req *cluster.Request) (*metadata.Command, bool) {
	b := req.Body
	if len(b) < commandPrefix || uint64(le.Uint32(b[26:])) > uint64(len(b)-commandPrefix) {
		return nil, false
	}
	end := commandPrefix + le.Uint32(b[26:])
	return &metadata.Command{
		Client: req.Client, Session: req.Session, Request: req.Request, User: req.User, Operation: req.Operation,
		Stamp: wire.GetU128(b), Node: b[16], Body: b[end:], Address: req.Address, Groups: req.Groups, Pins: req.Pins,
		Secret: metadata.Secret{Verified: b[17]&1 != 0, Revision: le.Uint64(b[18:]), Hash: string(b[commandPrefix:end])},
	}, true
}

// The kinds of a result, which say what its code is.
const (
	resultOK       = 0
	resultRejected = 1 // a code of the result section
	resultStatus   = 2 // a code of the status field; the payload is the reason, if any
	resultEvicted  = 3 // an eviction reason
)

// resultHeader is kind u8, reply operation u8, code u32, session u64, user u32.
const resultHeader = 18

func encodeResult(res *metadata.Result, term uint64) *cluster.Reply {
	kind, code := byte(resultOK), uint32(res.Code())
	if ev, ok := errors.AsType[*metadata.EvictionError](res.Err); ok {
		kind, code = resultEvicted, uint32(ev.Reason)
	} else if errors.As(res.Err, new(*metadata.StatusError)) {
		kind = resultStatus
	} else if res.Err != nil {
		kind = resultRejected
	}
	b := append(make([]byte, 0, resultHeader+len(res.Payload)), kind, byte(res.ReplyOperation))
	b = le.AppendUint32(b, code)
	b = le.AppendUint64(b, res.Session)
	b = le.AppendUint32(b, res.User)
	return committedReply(store.Outcome{Term: term, Index: res.Index, Timestamp: res.Timestamp}, append(b, res.Payload...))
}

// decodeResult returns status 57 for a malformed reply, since the command may have been committed.
func decodeResult(reply *cluster.Reply) (metadata.Result, wire.ErrorCode) {
	b := reply.Payload
	if len(b) < resultHeader || b[0] > resultEvicted {
		return metadata.Result{}, wire.ErrTransientNotCommitted
	}
	res := metadata.Result{
		Index: reply.Op, Timestamp: reply.Timestamp, ReplyOperation: wire.Operation(b[1]),
		Session: le.Uint64(b[6:]), User: le.Uint32(b[14:]), Payload: b[resultHeader:],
	}
	switch code := le.Uint32(b[2:]); b[0] {
	case resultRejected:
		if res.Err = wire.ErrorCode(code); len(res.Payload) > 0 {
			res.Denial, res.Payload = metadata.DecodeCheck(res.Payload), nil
		}
	case resultStatus:
		status := &metadata.StatusError{Code: wire.ErrorCode(code)}
		if len(res.Payload) > 0 {
			status.Cause = &wire.Refusal{Code: status.Code, Reason: string(res.Payload)}
			res.Payload = nil
		}
		res.Err = status
	case resultEvicted:
		res.Err = &metadata.EvictionError{Reason: wire.EvictionReason(code)}
	}
	return res, 0
}

var appliedCall = NodeCall[uint64, None]{
	Code: cluster.CodeApplied, Effect: command.Read, Reply: Empty, Bare: true,
	Request: func(c *Coder, index *uint64) {
		if InHeader(c, &c.Header.Position, index); c.Decoding() {
			c.Header.Position = 0 // serveApplied decides whether to wait
		}
	},
}

// AwaitAppliedEverywhere waits until all live nodes have applied the metadata up to index. Otherwise a client that was told of a change
// could miss a new topic on another node, or keep a revoked permission there. A node that takes longer than store.SyncWait is skipped.
func (r *Router) AwaitAppliedEverywhere(ctx context.Context, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, store.SyncWait)
	defer cancel()
	appliedCall.All(ctx, r, index)
}

// serveApplied fails at once on a node that needs an upgrade or disk space: every change in the cluster would wait for it in vain.
func (r *Router) serveApplied(ctx context.Context, index uint64) (None, error) {
	if meta := r.cfg.Store.Metadata(); meta.Frozen() || meta.DiskFull() || !meta.AwaitApplied(ctx, index) {
		return None{}, wire.ErrTransientNotAccepted
	}
	return None{}, nil
}

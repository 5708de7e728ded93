package source

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

const (
	// retryLimit is how long a read is repeated through a restart or a failover.
	retryLimit = 30 * time.Second
	retryPause = 250 * time.Millisecond
)

// Config says how to reach the server.
type Config struct {
	Addresses []string
	Dialer    client.Dialer
	Login     client.Credentials
}

// Partition identifies a partition.
type Partition struct{ Stream, Topic, ID uint32 }

// Reader reads from one server or cluster. It is not safe for concurrent use.
type Reader struct {
	cfg     Config
	version wire.Version
	conns   map[string]*conn // by address

	// These are looked up again after a failure.
	leader string           // address of the metadata leader; "" = unknown
	nodes  map[uint8]string // addresses by replica id; empty for a single node, whose advertised address may be unreachable
	route  *route           // of the partition that was read last
}

type route struct {
	partition Partition
	address   string
	context   command.Context
}

// New returns a reader that logs in when it is first used.
func New(cfg Config) *Reader {
	return &Reader{cfg: cfg, version: wire.CurrentVersion, conns: map[string]*conn{}}
}

// Login logs in without retrying, so that a wrong address fails at once.
func (r *Reader) Login(ctx context.Context) (wire.LoginReply, error) {
	c, _, err := r.connectAny(ctx)
	if err != nil {
		return wire.LoginReply{}, err
	}
	return c.login, nil
}

// Close ends the reader's sessions. A later read logs in again.
func (r *Reader) Close() {
	for _, c := range r.conns {
		c.close()
	}
	clear(r.conns)
}

// Protocol012 reports whether the login has chosen protocol 0.12.
func (r *Reader) Protocol012() bool { return r.version >= v012.Version0 }

func (r *Reader) connect(ctx context.Context, address string) (*conn, error) {
	if c := r.conns[address]; c != nil {
		return c, nil
	}
	c, err := dial(ctx, &r.cfg, address, r.version)
	if offer, ok := errors.AsType[*wire.IncompatibleVersionError](err); ok && offer.Max >= v012.Version0 && offer.Min <= v012.Version3 {
		r.version = min(offer.Max, v012.Version3)
		c, err = dial(ctx, &r.cfg, address, r.version)
	}
	if err != nil {
		return nil, fmt.Errorf("log in to %s: %w", address, err)
	}
	r.conns[address] = c
	return c, nil
}

func (r *Reader) connectAny(ctx context.Context) (c *conn, address string, err error) {
	for _, address = range r.cfg.Addresses {
		if c, err = r.connect(ctx, address); !transient(err) {
			break
		}
	}
	return c, address, err
}

func (r *Reader) call(ctx context.Context, address string, q request) ([]byte, error) {
	c, err := r.connect(ctx, address)
	if err != nil {
		return nil, err
	}
	reply, err := c.call(ctx, q)
	if c.broken || errors.Is(err, wire.ErrUnauthenticated) || errors.Is(err, wire.ErrStaleClient) {
		c.close()
		delete(r.conns, address)
	}
	return reply, err
}

// read sends a request to a partition's primary, or with nil to the metadata leader. The reply is valid until the next read.
func (r *Reader) read(ctx context.Context, p *Partition, q request) ([]byte, error) {
	for deadline := time.Now().Add(retryLimit); ; {
		var reply []byte
		to, err := r.locate(ctx, p)
		if err == nil {
			q.context = to.context
			reply, err = r.call(ctx, to.address, q)
		}
		if !transient(err) || time.Now().After(deadline) {
			return reply, err
		}
		if r.leader, r.route = "", nil; !clock.Sleep(ctx, retryPause) {
			return nil, context.Cause(ctx)
		}
	}
}

func transient(err error) bool {
	if code, ok := errors.AsType[wire.ErrorCode](err); ok {
		return slices.Contains([]wire.ErrorCode{
			wire.ErrTransientNotAccepted, wire.ErrTransientNotCommitted, wire.ErrUnauthenticated, wire.ErrStaleClient,
			command.ErrNotPrimary, command.ErrStaleIncarnation,
		}, code)
	}
	return err != nil && !errors.Is(err, errReplyTooLarge)
}

func (r *Reader) locate(ctx context.Context, p *Partition) (to *route, err error) {
	if r.leader == "" {
		if err := r.readRoster(ctx); err != nil {
			return nil, err
		}
	}
	switch {
	case p == nil, len(r.nodes) == 0 && !r.Protocol012():
		return &route{address: r.leader}, nil
	case r.route != nil && r.route.partition == *p:
	case r.Protocol012():
		r.route, err = r.route012(ctx, *p)
	default:
		r.route, err = r.route011(ctx, *p)
	}
	return r.route, err
}

func (r *Reader) readRoster(ctx context.Context) error {
	_, address, err := r.connectAny(ctx)
	if err != nil {
		return err
	}
	reply, err := r.call(ctx, address, requestOf(&wire.GetClusterMetadata{}))
	if err != nil {
		return err
	}
	d := newDecoder(reply, r.version)
	roster := d.roster()
	if r.nodes = map[uint8]string{}; !d.OK() {
		return d.Err()
	} else if len(roster) <= 1 {
		r.leader = address
		return nil
	}
	for id, n := range roster {
		if r.nodes[id] = addressOf(n); n.Role == wire.RoleLeader {
			r.leader = r.nodes[id]
		}
	}
	if r.leader == "" {
		return errors.New("the cluster has no leader")
	}
	return nil
}

func addressOf(n wire.Node) string { return net.JoinHostPort(n.IP, strconv.Itoa(int(n.TCP))) }

func (r *Reader) route011(ctx context.Context, p Partition) (*route, error) {
	reply, err := r.call(ctx, r.leader, requestOf(&wire.GetConsumerOffsetRouting{GetConsumerOffset: offsetRequest(p, anyConsumer)}))
	if errors.Is(err, wire.ErrInvalidCommand) || err == nil && len(reply) == 0 { // pre-releases of Iggy 0.9 lack the command
		return &route{partition: p, address: r.leader}, nil
	}
	var found wire.Route
	if err == nil {
		err = found.Decode(reply)
	}
	if err != nil {
		return nil, err
	}
	return &route{partition: p, address: addressOf(found.Primary)}, nil
}

func (r *Reader) route012(ctx context.Context, p Partition) (*route, error) {
	body := le.AppendUint32(wire.ID(p.Topic).Append(wire.ID(p.Stream).Append(nil)), p.ID)
	reply, err := r.call(ctx, r.leader, request{code: v012.CodeGetPartitionRoute, body: body, maxReply: wire.MaxFrame})
	if err != nil {
		return nil, err
	}
	d := newDecoder(reply, r.version)
	to := &route{partition: p, address: r.leader, context: command.Context{Incarnation: d.U64(), MetadataPosition: d.U64()}}
	d.Take(8) // the view and the number of partitions
	if primary := d.U8(); len(r.nodes) > 0 {
		if to.address = r.nodes[primary]; to.address == "" {
			return nil, fmt.Errorf("the primary, node %d, is not in the roster", primary)
		}
	}
	return to, d.Err()
}

package client

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// maxLanes bounds the table of lanes; idle ones go first.
const maxLanes = 16384

// Client is a connection to a server, with one session. It reconnects automatically and is safe for concurrent use. Every method returns by
// its context's deadline or after Options.RequestTimeout, whichever is earlier.
//
// Methods return the errors of this package, and wrap server errors as [wire.ErrorCode].
type Client struct {
	o       Options
	h       *hooks
	session *session
	topics  topicCache
	router  *router
	buffers bufferPool
	sealer  *sealer

	receives atomic.Int32 // requests of Queue.Receive that are under way on the session

	ctx  context.Context // the lifetime of lanes, producers and consumers, ended by Close
	stop context.CancelFunc

	goMu    sync.Mutex
	stopped bool
	wg      sync.WaitGroup // lanes and refreshes

	resends resends

	mu        sync.Mutex
	started   bool
	closed    bool
	lanes     map[laneKey]*lane
	producers map[*Producer]struct{}
	members   map[memberKey]*membership
}

// New creates a client without connecting it; see [Client.Connect].
func New(o Options) (*Client, error) {
	o = o.withDefaults()
	for _, a := range o.Addresses {
		if err := checkDialAddress(a); err != nil {
			return nil, err
		}
	}
	if _, err := o.Compression.MarshalText(); err != nil {
		return nil, err
	}
	sealer, err := newSealer(o.EncryptionKey)
	if err != nil {
		return nil, err
	}
	o.Dialer = o.dialer()
	c := &Client{
		o: o, h: sortHooks(o.Hooks), sealer: sealer, lanes: make(map[laneKey]*lane),
		producers: make(map[*Producer]struct{}), members: make(map[memberKey]*membership),
	}
	c.session = newSession(&c.o, c.h)
	c.topics.c = c
	c.router = newRouter(c)
	c.session.router = c.router
	c.ctx, c.stop = context.WithCancel(context.Background())
	return c, nil
}

// Connect parses a connection string (see [ParseConnectionString]), applies the options and connects. It returns once the client has logged
// in, or with the error of [Client.Connect].
func Connect(ctx context.Context, connection string, opts ...Option) (*Client, error) {
	o, err := ParseConnectionString(connection)
	if err != nil {
		return nil, err
	}
	for _, f := range opts {
		f(&o)
	}
	c, err := New(o)
	if err != nil {
		return nil, err
	}
	if err := c.Connect(ctx); err != nil {
		_ = c.Close()
		return nil, err
	}
	return c, nil
}

// connectTimeout bounds Connect when nothing else does.
const connectTimeout = 10 * time.Second

// Connect connects and logs in, or waits for an attempt that is in progress. It retries until ctx is done or Reconnect.Retries is
// exhausted, or for 10 s if there is neither a deadline nor a retry limit, and then returns ErrUnavailable. If the credentials are rejected
// it returns ErrUnauthorized immediately. After the client has given up, another call to Connect starts again.
func (c *Client) Connect(ctx context.Context) error {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return ErrClosed
	}
	if !c.started {
		c.started = true
		c.session.start()
	} else {
		c.session.retry()
	}
	c.mu.Unlock()
	if _, ok := ctx.Deadline(); !ok && c.o.Reconnect.Retries == 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, connectTimeout, errTimeout)
		defer cancel()
	}
	if _, err := c.session.ready(ctx); err != nil {
		if errors.Is(err, wire.ErrInvalidCredentials) && c.o.CredentialsFunc == nil {
			err = fmt.Errorf("%w%s", err, credentialsHint(c.o.Username, c.o.Password))
		}
		return fmt.Errorf("connect to %s: %w", strings.Join(c.o.Addresses, ", "), err)
	}
	return nil
}

// Close closes the client. Producers get up to 5 s to send their buffered messages, and then all other operations fail with ErrClosed.
// Close waits for the client's goroutines to exit.
func (c *Client) Close() error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return c.Shutdown(ctx)
}

// Shutdown is like Close, but ctx sets the time limit. When ctx is done, the messages that producers still hold fail, and the error reports
// that not all messages were sent.
func (c *Client) Shutdown(ctx context.Context) error {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return nil
	}
	c.closed = true
	started := c.started
	producers := make([]*Producer, 0, len(c.producers))
	for p := range c.producers {
		producers = append(producers, p)
	}
	c.mu.Unlock()
	var err error
	for _, p := range producers {
		if e := p.Close(ctx); e != nil && err == nil {
			err = e
		}
	}
	c.stop()
	c.goMu.Lock()
	c.stopped = true
	c.goMu.Unlock()
	if started {
		c.session.close()
	} else {
		c.session.set(nil, ErrClosed)
	}
	c.wg.Wait()
	return err
}

// Capabilities lists the server's features beyond protocol 0.11.0.
type Capabilities struct {
	// Whippet is true if the server answered the capability query. Otherwise it is Apache Iggy 0.9 (protocol 0.11.0), and the other fields are
	// zero.
	Whippet bool
	// Fence is true if the server has the send barrier, which allows several sends to a partition to be in flight.
	Fence bool
	// Forwarding is true if the server forwards requests to the right node, SendRight if the permission to send suffices to look up routes,
	// and Tickets if the server issues login tickets.
	Forwarding, SendRight, Tickets bool
	// Await is true if the server supports long polls.
	Await bool
	// Compression is true if the server accepts compressed batches.
	Compression bool
	// MaxInFlight is the maximum number of in-flight writes per connection and partition. RememberedIDs is the number of request IDs that a
	// partition keeps per client for deduplication.
	MaxInFlight, RememberedIDs int
	MaxFrame                   int
	ClusterID                  wire.U128
	NodeName                   string
}

// Capabilities returns the features of the connected server.
func (c *Client) Capabilities(ctx context.Context) (Capabilities, error) {
	ctx, cancel := c.bound(ctx)
	defer cancel()
	l, err := c.session.ready(ctx)
	if err != nil {
		return Capabilities{}, err
	}
	k := &l.caps
	return Capabilities{
		Whippet: k.whippet, Fence: k.barrier, Forwarding: k.forwarding, SendRight: k.sendRouting, Tickets: k.tickets, Await: k.await,
		MaxInFlight: k.maxInFlight, RememberedIDs: k.remembered, MaxFrame: k.maxFrame,
		ClusterID: k.cluster, NodeName: k.node, Compression: k.compression,
	}, nil
}

// SessionInfo identifies the connected session.
type SessionInfo struct {
	Address  string
	ClientID wire.U128 // unchanged after a reconnect to a Whippet server
	Session  uint64    // 0 if not logged in; increases with each login
	UserID   uint32
	// Generation counts the connections of this client.
	Generation uint64
}

// Session returns the identity of the connected session.
func (c *Client) Session(ctx context.Context) (SessionInfo, error) {
	ctx, cancel := c.bound(ctx)
	defer cancel()
	l, err := c.session.ready(ctx)
	if err != nil {
		return SessionInfo{}, err
	}
	return SessionInfo{Address: l.address, ClientID: l.ident.client, Session: l.session, UserID: l.user, Generation: l.gen}, nil
}

// run starts a goroutine that Shutdown waits for; false when it is too late.
func (c *Client) run(f func()) bool {
	c.goMu.Lock()
	defer c.goMu.Unlock()
	if c.stopped {
		return false
	}
	c.wg.Add(1)
	go func() {
		defer c.wg.Done()
		f()
	}()
	return true
}

// bound applies the request timeout.
func (c *Client) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, c.o.RequestTimeout, errTimeout)
}

// Package source sends Kafka requests to the source of a mirror. franz-go provides the connections, SASL and version negotiation; its
// consumer hides batches, and is not used.
//
// Only this package reads profiles. A profile is read at each dial, every address must match its hosts, and no error contains a secret.
package source

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/whippetmq/whippet/internal/base/dial"
)

// RequestTimeout limits every request.
const RequestTimeout = 10 * time.Second

// ErrOtherCluster means that the addresses lead to a cluster other than the mirror's source.
var ErrOtherCluster = errors.New("the source has another cluster id")

// Dialer opens a TCP connection.
type Dialer func(ctx context.Context, address string) (net.Conn, error)

// Config names a source.
type Config struct {
	Profiles  Profiles
	Profile   string
	Bootstrap []string
	ClusterID string      // empty = any
	Dial      Dialer      // nil = the machine's network
	Logins    *Logins     // nil = only its clones share the client's tokens
	AWS       AWSProvider // nil = AWS_MSK_IAM fails
}

// Client reaches one source. It connects on first use, and its methods may be called from any goroutine.
type Client struct {
	cfg Config

	mu      sync.Mutex
	current *transport
	closed  bool
}

// New returns a client, which must be closed.
func New(cfg Config) *Client {
	if cfg.Dial == nil {
		cfg.Dial = dial.TCP
	}
	if cfg.Logins == nil {
		cfg.Logins = new(Logins)
	}
	return &Client{cfg: cfg}
}

// Clone returns a client with connections of its own, whose fetches do not queue behind those of c.
func (c *Client) Clone() *Client { return New(c.cfg) }

// Close ends all requests.
func (c *Client) Close() {
	c.mu.Lock()
	t := c.current
	c.closed = true
	c.mu.Unlock()
	if t != nil {
		t.Close()
	}
}

func (c *Client) transport() (*transport, error) {
	c.mu.Lock()
	old, closed := c.current, c.closed
	c.mu.Unlock()
	if closed {
		return nil, kgo.ErrClientClosed
	} else if old != nil && !old.outdated.Load() {
		return old, nil
	}
	spare, err := newTransport(&c.cfg)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	if c.current == old && !c.closed {
		c.current, spare = spare, old
	}
	c.mu.Unlock()
	if spare != nil {
		spare.Close()
	}
	return c.transport()
}

// Request sends a request to the brokers that it concerns, and retries briefly. If only some of them fail, it returns their error together
// with the response of the others.
func (c *Client) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	t, err := c.transport()
	if err != nil {
		return nil, err
	}
	return requestInTime(ctx, t, req)
}

// RequestBroker makes one attempt to send a request to a broker.
func (c *Client) RequestBroker(ctx context.Context, id int32, req kmsg.Request) (kmsg.Response, error) {
	t, err := c.transport()
	if err != nil {
		return nil, err
	}
	if fetch, ok := req.(*kmsg.FetchRequest); ok && slices.ContainsFunc(fetch.Topics, lacksID) {
		req = fetchByName{fetch}
	}
	return requestInTime(ctx, t.Broker(int(id)), req)
}

func lacksID(t kmsg.FetchRequestTopic) bool { return t.TopicID == [16]byte{} }

// fetchByName is for a broker that offers the versions of Fetch that need topic ids, but gives its topics none.
type fetchByName struct{ *kmsg.FetchRequest }

// MaxVersion returns the last version with topic names.
func (fetchByName) MaxVersion() int16 { return 12 }

func requestInTime(ctx context.Context, to kmsg.Requestor, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	resp, err := to.Request(ctx, req)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("the source did not answer %s in time: %w", kmsg.NameForKey(req.Key()), err)
	}
	return resp, err
}

// Broker is a kmsg.Requestor for one broker.
type Broker struct {
	Client *Client
	ID     int32
}

// Request is [Client.RequestBroker].
func (b Broker) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return b.Client.RequestBroker(ctx, b.ID, req)
}

// Metadata asks any broker, and fails with [ErrOtherCluster] if the cluster id has changed.
func (c *Client) Metadata(ctx context.Context, req *kmsg.MetadataRequest) (*kmsg.MetadataResponse, error) {
	resp, err := req.RequestWith(ctx, c)
	switch {
	case err != nil:
		return nil, err
	case resp.ClusterID == nil || *resp.ClusterID == "":
		return nil, errors.New("the source reports no cluster id")
	case c.cfg.ClusterID != "" && *resp.ClusterID != c.cfg.ClusterID:
		return nil, fmt.Errorf("%w: %.64q, not %q", ErrOtherCluster, *resp.ClusterID, c.cfg.ClusterID)
	}
	return resp, nil
}

// Topics returns the metadata of topics by name. It creates none.
func (c *Client) Topics(ctx context.Context, names []string) (map[string]*kmsg.MetadataResponseTopic, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.Topics = make([]kmsg.MetadataRequestTopic, len(names))
	for i := range names {
		req.Topics[i].Topic = &names[i]
	}
	resp, err := c.Metadata(ctx, req)
	if err != nil {
		return nil, err
	}
	topics := make(map[string]*kmsg.MetadataResponseTopic, len(resp.Topics))
	for i, t := range resp.Topics {
		if t.Topic != nil {
			topics[*t.Topic] = &resp.Topics[i]
		}
	}
	return topics, nil
}

// Check logs in to every broker of the source, and returns its cluster id.
func (c *Client) Check(ctx context.Context) (string, error) {
	p, err := c.cfg.permit(c.cfg.Bootstrap...)
	if err != nil {
		return "", err
	}
	resp, err := c.Metadata(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}})
	if err != nil {
		return "", withAdvice(err, p.SASL.Mechanism)
	}
	const metadataOfKafka24 = 9
	if resp.Version < metadataOfKafka24 {
		return "", errors.New("the source is older than Kafka 2.4")
	}
	var checks errgroup.Group
	checks.SetLimit(16)
	for _, b := range resp.Brokers {
		checks.Go(func() error {
			if _, err := c.RequestBroker(ctx, b.NodeID, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}); err != nil {
				return fmt.Errorf("broker %d advertises %.300q: %w", b.NodeID, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))), err)
			}
			return nil
		})
	}
	return *resp.ClusterID, checks.Wait()
}

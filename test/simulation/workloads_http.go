package simulation

import (
	"context"
	"math"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/carrier/rest"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	httpWorkload = "HTTP client"
	httpPort     = 3000
)

// connectOverHTTP returns a Go client behind a proxy that loses some replies. The HTTP API does not deduplicate requests.
func (a *actor) connectOverHTTP() *client.Client {
	proxy := &replyProxy{
		w: a.world, client: a.name, next: a.dial, rng: a.newRand(a.rng.Uint64()), left: math.MaxInt,
		fates: append(slices.Repeat([]string{replyDelivered}, 20), replyLost, replyLost, replyLate),
	}
	dial := func(ctx context.Context, _, to string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, patience) // net/http continues a dial after its request has ended
		defer cancel()
		return proxy.dial(ctx, to)
	}
	return a.connect(func(o *client.Options) {
		for i, at := range o.Addresses {
			host, _, _ := net.SplitHostPort(at)
			o.Addresses[i] = address(host, httpPort)
		}
		o.Transport, o.Dialer = client.HTTP, simnet.Dialer(func(ctx context.Context, to string) (net.Conn, error) {
			return rest.DialWith(ctx, to, &http.Transport{DialContext: dial})
		})
	})
}

// useHTTP sends to all partitions of a topic. A second client polls one of them, and commits its offsets.
func useHTTP(a *actor) {
	defer a.helpers.Wait()
	a.fork("reader", readOverHTTP)
	c := a.connectOverHTTP()
	defer a.closeClient(c)
	for a.pause(500 * time.Millisecond) {
		_ = a.send(c, a.topic.partition(a.topic.anyPartition(a.rng)), false) // the history has the outcome
	}
}

func readOverHTTP(a *actor) {
	const name = "http"
	c, consumer := a.connectOverHTTP(), wire.SingleConsumer(wire.Name(name))
	defer a.closeClient(c)
	p, committing := a.topic.partition(a.topic.anyPartition(a.rng)), true
	for from, more := uint64(0), false; a.pause(time.Second); {
		_, _ = a.readOffset(c, consumer, name, p) // the history has the result
		r, err := a.poll(a.ctx, c, a.name, p, from, 30)
		if err != nil {
			continue
		}
		a.history.Read(r)
		if from, more = next(r); !more || !committing {
			continue
		}
		// A commit that has failed may still arrive, and replace a later one.
		if committing = nil == a.try("commit", func(ctx context.Context) error {
			return c.StoreConsumerOffset(ctx, consumer, stream, p.Topic, p.ID, from-1)
		}); committing {
			a.history.Offset(model.Offset{Consumer: name, Partition: p, Span: a.since(r.Span.From), Offset: int64(from - 1), Stored: true})
			a.saw("commit")
		}
	}
}

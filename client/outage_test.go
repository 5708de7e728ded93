package client_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// service runs a producer per partition, two consumers and a worker on one client. They only record their errors.
type service struct {
	mu       sync.Mutex
	errs     []error
	outcomes map[string]error          // of each payload
	received map[string]map[string]int // by reader and payload
	acked    []time.Time               // last, by partition
}

func (s *service) locked(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (s *service) report(err error) { s.locked(func() { s.errs = append(s.errs, err) }) }

// runService disturbs a service, and checks that all its parts continue without a gap or a duplicate. It returns their errors.
func (r *queueRig) runService(c *client.Client, pace time.Duration, disturb func()) []error {
	s := &service{
		outcomes: map[string]error{}, received: map[string]map[string]int{"single": {}, "group": {}, "worker": {}},
		acked: make([]time.Time, len(r.cluster.Nodes())),
	}
	r.configure(client.QueueConfig{})
	ctx, stop := context.WithCancel(r.Context())
	var readers, senders sync.WaitGroup
	defer readers.Wait()
	defer senders.Wait()
	defer stop()
	for name, opts := range map[string][]client.ConsumerOption{"single": nil, "group": {client.InGroup()}} {
		readers.Go(func() {
			for m, err := range c.Consumer(streamName, topicName, name, opts...).Messages(ctx) {
				if err != nil {
					s.report(err)
					continue
				}
				s.locked(func() { s.received[name][string(m.Payload)]++ })
			}
		})
	}
	readers.Go(func() {
		queue := c.Queue(streamName, topicName, queueName, client.WithErrorHandler(s.report))
		if err := queue.Work(ctx, func(_ context.Context, d client.Delivery) error {
			s.locked(func() { s.received["worker"][string(d.Payload)] = 1 }) // at least once
			return nil
		}); err != nil {
			r.Errorf("work: %v", err)
		}
	})
	sending, stopSending := context.WithCancel(ctx)
	defer stopSending()
	for partition := range s.acked {
		senders.Go(func() {
			p := c.Producer(streamName, topicName, client.WithPartitioner(client.FixedPartition(uint32(partition))))
			for i := 0; sending.Err() == nil; i++ {
				payload := fmt.Sprint(partition, "/", i)
				_, err := p.Send(ctx, client.Message{Payload: []byte(payload)})
				s.locked(func() {
					if s.outcomes[payload] = err; err == nil {
						s.acked[partition] = time.Now()
					} else {
						s.errs = append(s.errs, err)
					}
				})
				time.Sleep(pace)
			}
		})
	}
	time.Sleep(time.Second)
	disturb()
	ended := time.Now()
	r.awaitService(s, "sends", func() bool { return !slices.ContainsFunc(s.acked, ended.After) })
	stopSending()
	senders.Wait()
	want := map[string]int{}
	for payload, err := range s.outcomes {
		if err == nil || errors.Is(err, client.ErrOutcomeUnknown) {
			want[payload] = 1
		}
	}
	for name, got := range s.received {
		r.awaitService(s, "each message once at "+name, func() bool { return maps.Equal(got, want) })
	}
	stop()
	readers.Wait()
	return s.errs
}

func (r *queueRig) awaitService(s *service, what string, holds func() bool) {
	for began, done := time.Now(), false; !done; time.Sleep(100 * time.Millisecond) {
		s.locked(func() {
			if done = holds(); !done && time.Since(began) > time.Minute {
				r.Fatalf("waiting for %s; errors: %v\nreceived: %v", what, errors.Join(s.errs...), s.received)
			}
		})
	}
}

func TestServiceOutlastsAnOutageOfAllNodes(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		for _, fault := range []string{"dead", "hung"} {
			t.Run(fmt.Sprint(nodes, " ", fault), func(t *testing.T) {
				withQueueRig(t, nodes, func(r *queueRig) {
					all := func(f func(*whippettest.Node)) {
						for _, n := range r.cluster.Nodes() {
							f(n)
						}
					}
					errs := r.runService(r.c, 300*time.Millisecond, func() {
						all((*whippettest.Node).Pause)
						time.Sleep(time.Second) // now sends are in flight
						heal := (*whippettest.Node).Resume
						if fault == "dead" {
							all((*whippettest.Node).Kill)
							heal = (*whippettest.Node).Restart
						}
						time.Sleep(70 * time.Second)
						all(heal)
					})
					if err := errors.Join(errs...); !errors.Is(err, client.ErrOutcomeUnknown) || errors.Is(err, client.ErrBlocked) {
						r.Errorf("errors: %v", err)
					}
				})
			})
		}
	}
}

func (r *queueRig) token(n int) string {
	token, err := r.c.CreateToken(r.ctx, "token-"+strconv.Itoa(n), time.Hour)
	r.must(err)
	return token
}

func TestTokenRotationDisturbsNothing(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			withQueueRig(t, nodes, func(r *queueRig) {
				c := r.connect(client.WithToken(r.token(0)))
				r.must(errors.Join(r.runService(c, 100*time.Millisecond, func() {
					for i := range 4 {
						r.must(c.LoginWithToken(r.ctx, r.token(i+1)))
						r.must(r.c.DeleteToken(r.ctx, "token-"+strconv.Itoa(i)))
						time.Sleep(time.Duration(i) * 500 * time.Millisecond)
					}
				})...))
			})
		})
	}
}

func TestCredentialsFuncMayLagBehindARevocation(t *testing.T) {
	withQueueRig(t, 3, func(r *queueRig) {
		var token atomic.Pointer[string]
		token.Store(new(r.token(0)))
		c := r.connect(client.WithCredentialsFunc(func(context.Context) (client.Credentials, error) {
			if token := token.Load(); token != nil {
				return client.Credentials{Token: *token}, nil
			}
			return client.Credentials{}, client.ErrNotFound
		}))
		r.runService(c, 300*time.Millisecond, func() {
			r.must(r.c.DeleteToken(r.ctx, "token-0"))
			time.Sleep(35 * time.Second)
			token.Store(nil)
			time.Sleep(3 * time.Second)
			token.Store(new(r.token(1)))
		})
		_, err := client.Connect(r.ctx, r.cluster.ConnectionString(), client.WithDialer(r.cluster),
			client.WithCredentialsFunc(func(context.Context) (client.Credentials, error) { return client.Credentials{Token: "wrong"}, nil }))
		if !errors.Is(err, client.ErrUnauthorized) {
			r.Errorf("the first login with a wrong token: %v", err)
		}
	})
}

func TestTokenOfAnotherUserGetsANewClientID(t *testing.T) {
	withQueueRig(t, 1, func(r *queueRig) {
		_, err := r.c.CreateUser(r.ctx, wire.CreateUser{Username: "guest", Password: "password", Status: wire.UserActive})
		r.must(err)
		c := r.connect(client.WithReconnect(client.Reconnect{Disabled: true}))
		r.must(r.c.Login(r.ctx, "guest", "password"))
		before, err := c.Session(r.ctx)
		r.must(err)
		r.must(c.LoginWithToken(r.ctx, r.token(0)))
		if after, err := c.Session(r.ctx); err != nil || after.UserID == before.UserID || after.ClientID == before.ClientID {
			r.Errorf("%+v, then %+v, %v", before, after, err)
		}
		_, err = c.Send(r.ctx, streamName, topicName, wire.Balanced(), client.Message{Payload: []byte("x")})
		if !errors.Is(err, client.ErrUnauthorized) {
			r.Errorf("send as the guest: %v", err)
		}
	})
}

package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// WaitCost measures how soon a consumer that waits is handed a message, and what a node pays for clients that know no other way than
// to ask again and again while nothing comes.
type WaitCost struct {
	Executable string
	Dir        string // parent of the directory, "" = the system's temporary one
	Readers    int    // clients that ask, each with a connection of its own
	Length     time.Duration
	Progress   io.Writer // nil = none
}

// waitSettle is how long readers ask before their cost counts.
const waitSettle = 3 * time.Second

// Run takes all measurements on one node.
func (c *WaitCost) Run(ctx context.Context) ([]Metric, error) {
	return onOwn(ctx, c.Executable, c.Dir, func(t Target, conn *client.Client) ([]Metric, error) { return c.measure(ctx, t, conn) })
}

func (c *WaitCost) measure(ctx context.Context, t Target, conn *client.Client) (out []Metric, err error) {
	for _, topic := range []string{"alone", "awaited"} {
		if _, err := conn.EnsureTopic(ctx, benchStream, topic, client.TopicConfig{Partitions: 1}); err != nil {
			return nil, err
		}
	}
	if out, err = c.handOver(ctx, conn, t.Options); err != nil {
		return out, err
	}
	asked, err := c.ask(ctx, t)
	return append(out, asked...), err
}

func dial(ctx context.Context, o client.Options) (*client.Client, error) {
	conn, err := client.New(o)
	if err != nil {
		return nil, err
	}
	if err := conn.Connect(ctx); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}

// handOver sends single messages alternately to a topic without consumers and to one with a waiting consumer.
func (c *WaitCost) handOver(ctx context.Context, producer *client.Client, o client.Options) ([]Metric, error) {
	say(c.Progress, "sending with and without a waiting consumer, for %v", c.Length)
	reader, err := dial(ctx, o)
	if err != nil {
		return nil, err
	}
	defer func() { _ = reader.Close() }()
	handed := make(chan time.Time, 1)
	appended := newHistogram()
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	wg.Go(func() {
		defer close(handed)
		for m, err := range reader.Consumer(benchStream, "awaited", "").Messages(ctx) {
			now := time.Now()
			if err != nil {
				continue // the send shows it
			}
			_ = appended.RecordValue(max(now.UnixNano()-int64(m.Timestamp)*1000, 0))
			handed <- now
		}
	})
	alone, awaited := newHistogram(), newHistogram()
	message := client.Message{Payload: make([]byte, 100)}
	send := func(topic string) (time.Time, error) {
		// The consumer asks again meanwhile.
		if err := pause(ctx, time.Millisecond); err != nil {
			return time.Time{}, err
		}
		begin := time.Now()
		_, err := producer.Send(ctx, benchStream, topic, wire.PartitionID(0), message)
		return begin, err
	}
	for end := time.Now().Add(c.Length); time.Now().Before(end); {
		begin, err := send("alone")
		if err == nil {
			_ = alone.RecordValue(int64(time.Since(begin)))
			begin, err = send("awaited")
		}
		if err != nil {
			return nil, err
		}
		at, ok := <-handed
		if !ok {
			return nil, errors.New("the consumer stopped")
		}
		_ = awaited.RecordValue(int64(at.Sub(begin)))
	}
	stop()
	wg.Wait() // appended is the consumer's until then
	us := func(ns int64) float64 { return float64(ns) / 1000 }
	p50 := us(alone.ValueAtQuantile(50))
	return []Metric{
		newMetric("send alone, p50", p50, "us", 0, 0),
		newMetric("sent to handed to a consumer that waits, p50", us(awaited.ValueAtQuantile(50)), "us", 0, 0),
		newMetric("appended to handed, p50", us(appended.ValueAtQuantile(50)), "us", 0, 0),
		newMetric("appended to handed ÷ send alone", us(appended.ValueAtQuantile(50))/p50, "", 0, 1.3),
	}, nil
}

// ask has clients poll without a pause, and tells what that costs the node.
func (c *WaitCost) ask(ctx context.Context, t Target) ([]Metric, error) {
	say(c.Progress, "%d idle polling clients, for %v", c.Readers, c.Length)
	var polls atomic.Uint64
	var wg sync.WaitGroup
	var conns []*asker
	defer func() {
		for _, a := range conns {
			_ = a.nc.Close()
		}
		wg.Wait()
	}()
	var sign wire.Request = &wire.LoginRegister{Version: askerVersion, Username: t.Options.Username, Password: t.Options.Password}
	for range c.Readers {
		a, err := newAsker(ctx, t.Options.Addresses[0], sign)
		if err != nil {
			return nil, fmt.Errorf("client %d: %w", len(conns)+1, err)
		}
		if conns = append(conns, a); len(conns) == 1 { // a password for each would take minutes
			var ticket wire.TicketReply
			if payload, err := a.do(&wire.Ticket{}); err != nil || ticket.Decode(payload) != nil {
				return nil, fmt.Errorf("request a ticket: %w", err)
			}
			sign = &wire.LoginRegisterWithPat{Version: askerVersion, Token: ticket.Token}
		}
	}
	for _, a := range conns {
		wg.Go(func() {
			for a.poll() == nil {
				polls.Add(1)
			}
		})
	}
	if err := pause(ctx, waitSettle); err != nil {
		return nil, err
	}
	before, err := ReadUsage(t.PID)
	if err != nil {
		return nil, err
	}
	n, begin := polls.Load(), time.Now()
	if err := pause(ctx, c.Length); err != nil {
		return nil, err
	}
	after, err := ReadUsage(t.PID)
	if err != nil {
		return nil, err
	}
	seconds := time.Since(begin).Seconds()
	return []Metric{
		newMetric(fmt.Sprintf("CPU, %d clients that only ask", c.Readers), after.since(before).CPUSeconds/seconds, "cores", 0, 0),
		newMetric("polls of those", float64(polls.Load()-n)/seconds, "polls/s", 0, 0),
	}, nil
}

var askerVersion = wire.ClientVersion{Protocol: wire.CurrentVersion, SDKName: "bench", SDKVersion: "1"}

// asker is a client as the released ones are: one request at a time, and nothing beyond the protocol.
type asker struct {
	nc      net.Conn
	client  wire.U128
	session uint64
	frame   []byte // of the poll
	reply   []byte
}

func newAsker(ctx context.Context, address string, sign wire.Request) (*asker, error) {
	nc, err := (&net.Dialer{}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	a := &asker{nc: nc, client: wire.NewID(), reply: make([]byte, 4<<10)}
	payload, err := a.do(sign)
	var login wire.LoginReply
	if err == nil {
		err = login.Decode(payload)
	}
	if err != nil {
		_ = nc.Close()
		return nil, fmt.Errorf("log in: %w", err)
	}
	a.session = login.Session
	a.frame = a.request(&wire.PollMessages{
		Consumer: wire.SingleConsumer(wire.ID(1)), Stream: wire.Name(benchStream), Topic: wire.Name("alone"), Partition: wire.SomePartition(0),
		Strategy: wire.FromOffset(1 << 40), Count: 100,
	})
	return a, nil
}

func (a *asker) request(q wire.Request) []byte {
	h := wire.RequestHeader{Client: a.client, Session: a.session, Request: 1}
	if wire.OperationFor(q.Code()) == wire.OpRegister {
		h.Request = 0
	}
	return wire.AppendCommand(nil, h, q)
}

func (a *asker) do(q wire.Request) ([]byte, error) { return a.trip(a.request(q)) }

func (a *asker) poll() error {
	_, err := a.trip(a.frame)
	return err
}

// trip writes a frame and reads the answer, which is valid until the next.
func (a *asker) trip(frame []byte) ([]byte, error) {
	if _, err := a.nc.Write(frame); err != nil {
		return nil, err
	}
	if _, err := io.ReadFull(a.nc, a.reply[:wire.HeaderSize]); err != nil {
		return nil, err
	}
	var h wire.ReplyHeader
	if err := h.Decode(a.reply[:wire.HeaderSize]); err != nil {
		return nil, err
	}
	if int(h.Size) > len(a.reply) {
		return nil, fmt.Errorf("a reply of %d bytes", h.Size)
	}
	body := a.reply[wire.HeaderSize:h.Size]
	if _, err := io.ReadFull(a.nc, body); err != nil {
		return nil, err
	}
	return h.Payload(body)
}

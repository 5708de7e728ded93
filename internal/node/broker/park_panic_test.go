package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

type panickingAnswer struct{}

func (panickingAnswer) Done(Outcome) { panic("as the test wanted") }

// The HTTP gateway has no Peer.Panicked, and its handler waits for the answer.
func TestPanicOfAFetchIsItsErrorIfTheGatewayCannotClose(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		producer, reader := parkRig(t, nil)
		pending, fetches := reader.fetch(fetchOf(wire.FromFirst(), 0)), reader.r.b.fetches
		time.Sleep(time.Second) // the partition starts
		synctest.Wait()
		fetches.of(reader.conn)[0].targets[0].FetchTarget = nil
		producer.say(0, "a")
		if err := <-pending.done; err != wire.ErrTransientNotCommitted || len(fetches.active) > 0 || fetches.waiting != 0 {
			t.Errorf("got %v; %d connections have fetches, and %d wait", err, len(fetches.active), fetches.waiting)
		}
	})
}

func TestPanicOfAParkedReadGoesToItsGateway(t *testing.T) {
	park := func(reader *peer) {
		q := wire.AwaitMessages{PollMessages: pollOf(0, 0), Wait: 1000}
		out := new(Polled)
		reader.t.Cleanup(out.Release)
		if later, err := reader.conn.Await(&q, false, out, panickingAnswer{}); err != nil || !later {
			reader.t.Fatalf("the poll was not parked: %v", err)
		}
	}
	for name, run := range map[string]func(producer, reader *peer){
		"poll gets a message": func(producer, reader *peer) { park(reader); producer.say(0, "a") },
		"poll expires":        func(_, reader *peer) { park(reader); time.Sleep(2 * time.Second) },
		"poll is released":    func(_, reader *peer) { park(reader); reader.conn.Release() },
		"first round of a fetch": func(_, reader *peer) {
			q := FetchRequest{Fetch: fetchOf(wire.FromFirst(), 0), AnyIncarnation: true}
			q.MaxWait = 0
			if _, err := reader.r.b.fetches.Start(reader.conn, q, new(Fetched), panickingAnswer{}); err != nil {
				reader.t.Fatal(err)
			}
		},
		"later round of a fetch": func(producer, reader *peer) {
			reader.fetch(fetchOf(wire.FromFirst(), 0))
			time.Sleep(time.Second) // the partition starts
			synctest.Wait()
			reader.r.b.fetches.of(reader.conn)[0].targets[0].FetchTarget = nil
			producer.say(0, "a")
		},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				producer, reader := parkRig(t, nil)
				panics := make(chan any, 2)
				reader.conn.peer.Panicked = func(value any) { panics <- value }
				run(producer, reader)
				synctest.Wait()
				if fetches := reader.r.b.fetches; len(panics) != 1 || len(fetches.active) > 0 || fetches.waiting != 0 {
					t.Errorf("%d panics were reported; %d connections have fetches, and %d wait", len(panics), len(fetches.active), fetches.waiting)
				}
			})
		})
	}
}

package server

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// A standalone node gets another cluster id when it becomes a cluster. Only its topics tell it from another cluster at the same address.
func TestGoClientRepeatsASendAfterItsNodeHasBecomeACluster(t *testing.T) {
	t.Parallel()
	for _, keepsData := range []bool{true, false} {
		inVirtualTime(t, func(t *testing.T, f *fleet) {
			const producerHost = "127.0.1.2"
			f.start(1, standalone)
			f.createTopic(1)
			c := f.connect(1, client.WithDialer(f.net.Dialer(producerHost)))
			defer c.Close()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			send := func(text string) error {
				_, err := c.Send(ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: []byte(text)})
				return err
			}
			stored := func() string {
				var texts []string
				f.with(1, func(ctx context.Context, c *client.Client) error {
					polled, err := c.Poll(ctx, client.PollRequest{Stream: "s", Topic: "t", Strategy: wire.FromFirst(), Count: 10})
					if err == nil {
						for m := range polled.Messages() {
							texts = append(texts, string(m.Payload))
						}
					}
					return err
				})
				return fmt.Sprint(texts)
			}
			if err := send("before"); err != nil {
				t.Fatal(err)
			}

			f.net.Cut(hostOf(1), producerHost, true)
			sent := make(chan error, 1)
			go func() { sent <- send("repeated") }()
			want, wantErr := "[before repeated]", error(nil)
			f.await("the first attempt", func() bool { return stored() == want })
			f.net.CloseAll(producerHost)
			if keepsData {
				f.stop(1)
				f.start(1, first)
			} else {
				f.wipe(1)
				f.start(1, first)
				f.createTopic(1)
				want, wantErr = "[]", client.ErrOutcomeUnknown
			}
			f.net.Cut(hostOf(1), producerHost, false)
			if err := <-sent; !errors.Is(err, wantErr) || stored() != want {
				t.Errorf("got %v and %s, want %v and %s", err, stored(), wantErr, want)
			}
		})
	}
}

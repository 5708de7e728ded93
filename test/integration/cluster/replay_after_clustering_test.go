package cluster

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// A standalone node gets another cluster id when it becomes a cluster. Only its topics tell it from another cluster at the same address.
func TestGoClientRepeatsASendAfterItsNodeHasBecomeACluster(t *testing.T) {
	t.Parallel()
	for _, keepsData := range []bool{true, false} {
		fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
			const producerHost = "127.0.1.2"
			f.Start(1, fleet.Standalone)
			f.CreateTopic(1)
			c := f.Connect(1, client.WithDialer(f.Net.Dialer(producerHost)))
			defer c.Close()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			send := func(text string) error {
				_, err := c.Send(ctx, "s", "t", wire.PartitionID(0), client.Message{Payload: []byte(text)})
				return err
			}
			stored := func() string {
				var texts []string
				f.With(1, func(ctx context.Context, c *client.Client) error {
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

			f.Net.Cut(fleet.HostOf(1), producerHost, true)
			sent := make(chan error, 1)
			go func() { sent <- send("repeated") }()
			want, wantErr := "[before repeated]", error(nil)
			f.Await("the first attempt", func() bool { return stored() == want })
			f.Net.CloseAll(producerHost)
			if keepsData {
				f.Stop(1)
				f.Start(1, fleet.First)
			} else {
				f.Wipe(1)
				f.Start(1, fleet.First)
				f.CreateTopic(1)
				want, wantErr = "[]", client.ErrOutcomeUnknown
			}
			f.Net.Cut(fleet.HostOf(1), producerHost, false)
			if err := <-sent; !errors.Is(err, wantErr) || stored() != want {
				t.Errorf("got %v and %s, want %v and %s", err, stored(), wantErr, want)
			}
		})
	}
}

package compat

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

// contents describes everything that a cluster stores, one line per item. A fixture includes the description that its release gave,
// so the format must not change.
func contents(ctx context.Context, cl *client.Client) (string, error) {
	var b strings.Builder
	users, err := cl.Users(ctx)
	if err != nil {
		return "", err
	}
	for _, u := range users {
		details, err := cl.User(ctx, u.Username)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&b, "user %d %s created=%d status=%d permissions=%s\n", u.ID, u.Username, u.CreatedAt, u.Status, grants(details.Permissions))
	}
	streams, err := cl.Streams(ctx)
	if err != nil {
		return "", err
	}
	for _, s := range streams {
		fmt.Fprintf(&b, "stream %d %s created=%d\n", s.ID, s.Name, s.CreatedAt)
		topics, err := cl.Topics(ctx, s.Name)
		if err != nil {
			return "", err
		}
		for _, topic := range topics {
			if err := describeTopic(ctx, &b, cl, s.Name, topic); err != nil {
				return "", fmt.Errorf("topic %s/%s: %w", s.Name, topic.Name, err)
			}
		}
	}
	return b.String(), nil
}

// grants is the wire encoding, which stays the same when the Go types get more fields.
func grants(p *wire.Permissions) string {
	if p == nil {
		return "none"
	}
	return fmt.Sprintf("%x", (&wire.UpdatePermissions{Permissions: p}).Append(nil))
}

func describeTopic(ctx context.Context, b *strings.Builder, cl *client.Client, stream string, topic wire.Topic) error {
	fmt.Fprintf(b, "  topic %d %s created=%d partitions=%d expiry=%d max_size=%d\n",
		topic.ID, topic.Name, topic.CreatedAt, topic.PartitionsCount, topic.MessageExpiry, topic.MaxTopicSize)
	for _, o := range topic.Options {
		fmt.Fprintf(b, "    option %s=%s\n", o.Key, o.Value)
	}
	groups, err := cl.ConsumerGroups(ctx, stream, topic.Name)
	if err != nil {
		return err
	}
	for _, g := range groups {
		fmt.Fprintf(b, "    group %d %s\n", g.ID, g.Name)
	}
	lags, err := cl.Lags(ctx, stream, topic.Name)
	if err != nil {
		return err
	}
	var consumers []string
	for _, l := range lags {
		consumers = append(consumers,
			fmt.Sprintf("    consumer kind=%d id=%d name=%q partition=%d next=%d end=%d\n", l.Kind, l.ID, l.Name, l.PartitionID, l.Next, l.End))
	}
	slices.Sort(consumers) // the reply has no order within a partition
	b.WriteString(strings.Join(consumers, ""))
	for p := range topic.PartitionsCount {
		for from, more := wire.FromFirst(), true; more; {
			polled, err := cl.Poll(ctx, client.PollRequest{Stream: stream, Topic: topic.Name, Partition: p, Strategy: from})
			if err != nil {
				return err
			}
			more = false
			for m := range polled.Messages() {
				fmt.Fprintf(b, "    message %d/%d id=%x time=%d origin=%d headers=%x size=%d %.40q\n",
					p, m.Offset, wire.AppendU128(nil, m.ID), m.Timestamp, m.OriginTimestamp, m.HeadersBytes, len(m.Payload), m.Payload)
				from, more = wire.FromOffset(m.Offset+1), true
			}
		}
	}
	return nil
}

// awaitContents waits until the cluster's contents are the expected ones. Replicas may still be recovering when a node accepts logins.
func awaitContents(t *testing.T, cl *client.Client, want string) {
	t.Helper()
	awaitText(t, want, func(ctx context.Context) (string, error) { return contents(ctx, cl) })
}

func awaitText(t *testing.T, want string, describe func(context.Context) (string, error)) {
	t.Helper()
	harness.Eventually(t, harness.Patience, "the expected contents", func(ctx context.Context) error {
		got, err := describe(ctx)
		if err == nil && got != want {
			err = fmt.Errorf("contents differ (-want +got):\n%s", cmp.Diff(strings.Split(want, "\n"), strings.Split(got, "\n")))
		}
		return err
	})
}

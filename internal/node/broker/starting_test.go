package broker

import (
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/node/upkeep"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/wire"
)

// A client that polls the last messages and gets none continues from the first offset.
func TestLastOfAPartitionThatStarts(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		goOn := make(chan struct{})
		defer close(goOn)
		r := newRigOn(t, vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
			if op.Kind == vfs.OpList && strings.Contains(op.Name, "/partitions/0-") {
				<-goOn
			}
			return nil
		}), "", metadata.Config{}, nil)
		p := r.connect()
		t.Cleanup(p.conn.Close)
		p.login()
		p.want(&wire.CreateStream{Name: "s"}, 0)
		p.want(&wire.CreateTopic{Stream: wire.ID(0), Name: "t", PartitionsCount: 1}, 0)
		last := &wire.PollMessages{
			Consumer: wire.Consumer{Kind: wire.ConsumerSingle, ID: wire.ID(1)}, Stream: wire.ID(0), Topic: wire.ID(0),
			Partition: wire.SomePartition(0), Count: 1,
		}
		last.Strategy.Kind = wire.StrategyLast
		p.want(last, wire.ErrTransientNotAccepted)
		p.want(&wire.Capabilities{Version: wire.ExtensionVersion}, 0)
		p.want(last, wire.ErrTransientNotAccepted)
	})
}

// Statistics are complete or not given, and a request for one topic does not wait for the start of the others.
func TestRequestsWhilePartitionsStart(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		goOn := make(chan struct{})
		release := sync.OnceFunc(func() { close(goOn) })
		defer release()
		fs := vfs.NewFaulty(vfs.NewMem(1), func(op vfs.Op) error {
			if op.Kind == vfs.OpList && strings.Contains(op.Name, "/topics/0/partitions/0-") {
				<-goOn
			}
			return nil
		})
		oneWorker := func(c *store.Config, _ *route.Config, _ *upkeep.RetentionConfig) { c.Workers = 1 }
		p := newRigOn(t, fs, "", metadata.Config{}, nil, oneWorker).connect()
		t.Cleanup(p.conn.Close)
		p.login()
		p.want(&wire.CreateStream{Name: "s"}, 0)
		for _, name := range []string{"occupies-the-worker", "read", "t"} {
			p.want(&wire.CreateTopic{Stream: wire.ID(0), Name: name, PartitionsCount: 1}, 0)
			synctest.Wait()
		}
		all := []wire.Request{&wire.GetStats{}, &wire.GetStreams{}, &wire.GetStream{Stream: wire.ID(0)}, &wire.GetTopics{Stream: wire.ID(0)}}
		for _, q := range all {
			p.want(q, wire.ErrTransientNotAccepted)
		}
		p.want(&wire.GetTopic{Stream: wire.ID(0), Topic: wire.Name("read")}, 0)
		p.say(0, "x")
		release()
		for _, q := range all {
			p.want(q, 0)
		}
		if st := p.r.b.Stats(); st.MessagesCount != 1 {
			t.Errorf("%d messages", st.MessagesCount)
		}
	})
}

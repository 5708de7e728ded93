package fleet

import (
	"context"
	"path"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/journal"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// DiskDelay delays some kinds of operations on the logs and the probe. Other files are used under mutexes, which stop the virtual time.
type DiskDelay struct {
	By    time.Duration
	Kinds []vfs.OpKind
}

// BadDiskRig is a FailoverRig in which n1 leads the metadata, the caching topic "t" and the persisted topic "p".
type BadDiskRig struct {
	*FailoverRig
	Delays [6]atomic.Pointer[DiskDelay]
	Admin  *client.Client
}

func (r *BadDiskRig) Delay(node int, op vfs.Op) {
	d := r.Delays[node].Load()
	name := path.Base(op.Name)
	if d == nil || !slices.Contains(d.Kinds, op.Kind) || path.Ext(name) != ".log" && name != nodedir.ProbeName && name != journal.FileName {
		return
	}
	for end := time.Now().Add(d.By); time.Now().Before(end) && r.Delays[node].Load() == d && r.Ctx.Err() == nil; {
		time.Sleep(50 * time.Millisecond)
	}
}

func RunBadDiskRig(t *testing.T, run func(*BadDiskRig)) {
	InVirtualTime(t, func(t *testing.T, f *Fleet) {
		ctx, cancel := context.WithCancel(context.Background())
		r := &BadDiskRig{FailoverRig: &FailoverRig{Fleet: f, Ctx: ctx}}
		defer func() {
			cancel()
			r.Running.Wait()
			for _, c := range r.Clients {
				_ = c.Close()
			}
		}()
		for i := 1; i <= 3; i++ {
			f.Fault = func(op vfs.Op) error { r.Delay(i, op); return nil }
			f.Start(i, Founder(i, 3), WithKafka)
		}
		f.AwaitReady()
		r.Admin = r.Connect(2)
		f.Await("the metadata on n1", func() bool { return r.TransferToFirst("") == nil })
		for name, persisted := range map[string]bool{"t": false, "p": true, "k": false} {
			cfg := client.TopicConfig{Partitions: 1, WriteCaching: !persisted}
			if _, err := r.Admin.EnsureTopic(ctx, "s", name, cfg); err != nil {
				t.Fatal(err)
			}
			f.Await(name+" on n1", func() bool { return r.TransferToFirst(name) == nil })
		}
		run(r)
	})
}

func (r *BadDiskRig) TransferToFirst(topic string) error {
	req := wire.TransferLeader{Kind: wire.TransferMetadata, Target: "n1"}
	if topic != "" {
		req.Kind, req.Stream, req.Topic = wire.TransferPartition, wire.Name("s"), wire.Name(topic)
	}
	ctx, cancel := context.WithTimeout(r.Ctx, time.Second)
	defer cancel()
	_, err := r.Admin.TransferLeader(ctx, req)
	return err
}

func (r *BadDiskRig) SendPersisted() *StallMeter {
	c := r.Connect(2)
	return r.Repeat("persisted send", func(int) error {
		_, err := c.Send(r.Ctx, "s", "p", wire.PartitionID(0), client.Message{Payload: []byte("m")})
		return err
	})
}

// MountDisk subjects the disk of a founder that is about to start to r.delays.
func (r *BadDiskRig) MountDisk(c *server.Config) {
	r.Fault = func(op vfs.Op) error { r.Delay(c.ReplicaID+1, op); return nil }
}

// FaultRig is a cluster with a queue on a persisted topic, and sessions that precede the fault.
type FaultRig struct {
	*BadDiskRig

	Led      map[int][]uint32
	Sessions map[int]*FrameClient
}

func StartFaultRig(f *Fleet) *FaultRig {
	r := &FaultRig{BadDiskRig: &BadDiskRig{FailoverRig: &FailoverRig{Fleet: f, Ctx: f.T.Context()}}}
	r.Led = f.StartWithTopic(client.TopicConfig{Partitions: 3, Persisted: true}, WithKafka, r.MountDisk,
		func(c *server.Config) { c.HTTP.Enabled = true })
	r.Admin = f.Connect(1)
	f.Await("the metadata on n1", func() bool { return r.TransferToFirst("") == nil })
	f.With(1, func(ctx context.Context, c *client.Client) error {
		if _, err := c.CreateTopic(ctx, "s", "idle", client.TopicConfig{Partitions: 3}); err != nil {
			return err
		}
		return c.EnsureQueue(ctx, "s", "idle", "q", client.QueueConfig{})
	})
	Login(f.T, f.Running[1]).Must(&wire.CreateUser{Username: "app", Password: "password", Permissions: wire.RootPermissions()}, nil)
	r.Sessions = map[int]*FrameClient{1: f.loginApp(1), 3: f.loginApp(3)}
	f.Settle()
	// The cached readiness may predate a topic. A follower that has never been checked counts as lagging once its primary is gone.
	for _, n := range f.Running {
		f.Await("a readiness check of all partitions", func() bool {
			readiness := n.Broker.Readiness()
			return readiness.Ready && readiness.Partitions == n.Catalog().PartitionCount()
		})
	}
	return r
}

func (r *FaultRig) PeerView() map[string]bool {
	b := r.Fleet.Running[1].Broker
	n := b.Node(2)
	return map[string]bool{
		"Connected": n.Connected(), "Responds": n.Responds(), "Callable": n.Callable(), "Serving": n.Serving(), "Unfit": n.Unfit(),
		"ServesClients": b.ServesClients(2), "TakesReplicas": n.TakesReplicas(), "TakesLeadership": n.TakesLeadership(),
		"Gone": !n.Responds() && n.Gone(FaultSettles), "TakesFollowerFetches": n.TakesFollowerFetches(),
	}
}

func (r *FaultRig) OwnView() map[string]bool {
	s := r.Fleet.Running[3].Router.Standing()
	return map[string]bool{"SeesQuorum": s.SeesQuorum(), "CutOff": s.CutOff(), "LeftBehind": s.LeftBehind(), "Stranded": s.Stranded()}
}

package server

import (
	"context"
	"path"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/wire"
)

// diskDelay delays some kinds of operations on the logs and the probe. Other files are used under mutexes, which stop the virtual time.
type diskDelay struct {
	by    time.Duration
	kinds []vfs.OpKind
}

// badDiskRig is a failoverRig in which n1 leads the metadata, the replicated topic "t" and the persisted topic "p".
type badDiskRig struct {
	*failoverRig
	delays [4]atomic.Pointer[diskDelay]
	admin  *client.Client
}

func (r *badDiskRig) delay(node int, op vfs.Op) {
	d := r.delays[node].Load()
	if d == nil || !slices.Contains(d.kinds, op.Kind) || path.Ext(op.Name) != ".log" && path.Base(op.Name) != nodedir.ProbeName {
		return
	}
	for end := time.Now().Add(d.by); time.Now().Before(end) && r.delays[node].Load() == d && r.ctx.Err() == nil; {
		time.Sleep(50 * time.Millisecond)
	}
}

func runBadDiskRig(t *testing.T, run func(*badDiskRig)) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		ctx, cancel := context.WithCancel(context.Background())
		r := &badDiskRig{failoverRig: &failoverRig{fleet: f, ctx: ctx}}
		defer func() {
			cancel()
			r.running.Wait()
			for _, c := range r.clients {
				_ = c.Close()
			}
		}()
		for i := 1; i <= 3; i++ {
			f.fault = func(op vfs.Op) error { r.delay(i, op); return nil }
			f.start(i, founder(i, 3), withKafka)
		}
		f.awaitReady()
		r.admin = r.connect(2)
		f.await("the metadata on n1", func() bool { return r.transferToFirst("") == nil })
		for name, persisted := range map[string]bool{"t": false, "p": true, "k": false} {
			cfg := client.TopicConfig{Partitions: 1, Persisted: persisted}
			if _, err := r.admin.EnsureTopic(ctx, "s", name, cfg); err != nil {
				t.Fatal(err)
			}
			f.await(name+" on n1", func() bool { return r.transferToFirst(name) == nil })
		}
		run(r)
	})
}

func (r *badDiskRig) transferToFirst(topic string) error {
	req := wire.TransferLeader{Kind: wire.TransferMetadata, Target: "n1"}
	if topic != "" {
		req.Kind, req.Stream, req.Topic = wire.TransferPartition, wire.Name("s"), wire.Name(topic)
	}
	ctx, cancel := context.WithTimeout(r.ctx, time.Second)
	defer cancel()
	_, err := r.admin.TransferLeader(ctx, req)
	return err
}

func (r *badDiskRig) sendPersisted() *stallMeter {
	c := r.connect(2)
	return r.repeat("persisted send", func(int) error {
		_, err := c.Send(r.ctx, "s", "p", wire.PartitionID(0), client.Message{Payload: []byte("m")})
		return err
	})
}

// mountDisk subjects the disk of a founder that is about to start to r.delays.
func (r *badDiskRig) mountDisk(c *Config) {
	r.fault = func(op vfs.Op) error { r.delay(c.ReplicaID+1, op); return nil }
}

// faultRig is a cluster with a queue on a persisted topic, and sessions that precede the fault.
type faultRig struct {
	*badDiskRig

	led      map[int][]uint32
	sessions map[int]*frameClient
}

func startFaultRig(f *fleet) *faultRig {
	r := &faultRig{badDiskRig: &badDiskRig{failoverRig: &failoverRig{fleet: f, ctx: f.t.Context()}}}
	r.led = f.startWithTopic(client.TopicConfig{Partitions: 3, Persisted: true}, withKafka, r.mountDisk,
		func(c *Config) { c.HTTP.Enabled = true })
	r.admin = f.connect(1)
	f.await("the metadata on n1", func() bool { return r.transferToFirst("") == nil })
	f.with(1, func(ctx context.Context, c *client.Client) error {
		if _, err := c.CreateTopic(ctx, "s", "idle", client.TopicConfig{Partitions: 3}); err != nil {
			return err
		}
		return c.EnsureQueue(ctx, "s", "idle", "q", client.QueueConfig{})
	})
	login(f.t, f.running[1]).must(&wire.CreateUser{Username: "app", Password: "password", Permissions: wire.RootPermissions()}, nil)
	r.sessions = map[int]*frameClient{1: f.loginApp(1), 3: f.loginApp(3)}
	f.settle()
	return r
}

func (r *faultRig) peerView() map[string]bool {
	b := r.fleet.running[1].Broker
	n := b.Node(2)
	return map[string]bool{
		"Connected": n.Connected(), "Responds": n.Responds(), "Callable": n.Callable(), "Serving": n.Serving(), "Unfit": n.Unfit(),
		"ServesClients": b.ServesClients(2), "TakesReplicas": n.TakesReplicas(), "TakesLeadership": n.TakesLeadership(),
		"Gone": !n.Responds() && n.Gone(faultSettles),
	}
}

func (r *faultRig) ownView() map[string]bool {
	s := r.fleet.running[3].Router.Standing()
	return map[string]bool{"SeesQuorum": s.SeesQuorum(), "CutOff": s.CutOff(), "LeftBehind": s.LeftBehind(), "Stranded": s.Stranded()}
}

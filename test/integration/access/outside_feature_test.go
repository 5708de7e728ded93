package access

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/internal/node/machine"
	"github.com/whippetmq/whippet/internal/node/route"
	"github.com/whippetmq/whippet/internal/node/store"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// trimFirst is a command that no other package knows. It deletes the first messages of a topic's first partition.
type trimFirst struct{ wire.DeleteSegments }

func (*trimFirst) Code() wire.Code { return 9900 }

// addTrimFirst is the whole feature. It uses only what broker and route export. The primary calls trimmed before it replies.
func addTrimFirst(b *broker.Broker, r *route.Router, catalog func() *metadata.Catalog, effect command.Effect, trimmed func()) {
	call := route.PrimaryCall[int64, uint64]{Code: 9901, Effect: effect}
	call.Handle(r, func(ctx context.Context, part *store.Partition, count int64) (uint64, error) {
		if count > 2 {
			return 0, command.Refusef(wire.ErrInvalidOffset, "%d are too many", count)
		}
		t, _, exists := part.Key.Find(catalog())
		if !exists {
			return 0, wire.ErrResourceNotFound
		}
		defer trimmed()
		return part.DeleteRecords(ctx, t, count)
	})
	b.Register(broker.Command{
		Authorize: broker.OnCluster(metadata.ActionManageServers),
		Timeout:   20 * time.Second,
		Refusal:   broker.RefuseWith(func(reply *wire.DeletedRecords, why wire.Refusal) { reply.Refusal = why }),
		Run: broker.Handle(func(ctx context.Context, a *broker.Access, q *trimFirst) (wire.Reply, error) {
			t, err := a.RequireTopic(metadata.ActionPoll, q.Stream, q.Topic)
			if err != nil {
				return nil, err
			}
			start, err := call.Call(ctx, r.Partition(store.KeyOf(t, t.Partitions[0])), int64(q.SegmentsCount))
			return &wire.DeletedRecords{Start: start}, err
		}),
	})
}

// The primary is killed after it has run the command, and before it replies.
func TestFeatureOutsideTheCore(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		effect command.Effect
		want   error
		runs   int32
	}{
		"survives a failover":               {effect: command.Idempotent, runs: 2},
		"is not repeated without an effect": {want: wire.ErrTransientNotCommitted, runs: 1},
	} {
		t.Run(name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				const entry, primary = 0, 2
				var runs atomic.Int32
				f.Option = func(i int) fleet.Option {
					trimmed := func() {
						if runs.Add(1); i == primary {
							f.Kill(primary)
						}
					}
					return func(o *fleet.Setup) {
						o.Extend = func(s machine.Parts) { addTrimFirst(s.Broker, s.Router, s.Machine.Catalog, tt.effect, trimmed) }
					}
				}
				n := fleet.StartNodes(f, nil)
				root := n.Login(entry)
				stream, topic := n.TopicOn(root, 1)
				n.Move(stream, topic, 0, primary)
				root.Replay(stream, topic, wire.PartitionID(0), "a", "b", "c")
				q := &trimFirst{wire.DeleteSegments{Stream: stream, Topic: topic, SegmentsCount: 3}}

				root.Must(&wire.CreateUser{Username: "nobody", Password: "password"}, nil)
				nobody := fleet.Dial(t, n.S[entry])
				nobody.Login("nobody", "password")
				nobody.Want(q, wire.ErrUnauthorized)
				var reply wire.DeletedRecords
				for _, node := range []int{entry, primary} {
					if n.Login(node).Must(q, &reply); reply.Refusal != (wire.Refusal{Code: wire.ErrInvalidOffset, Reason: "3 are too many"}) {
						t.Errorf("n%d refuses with %+v", node, reply.Refusal)
					}
				}

				q.SegmentsCount = 2
				payload, err := root.Do(q).Payload()
				if !errors.Is(err, tt.want) || err == nil && (reply.Decode(payload) != nil || reply != wire.DeletedRecords{Start: 2}) {
					t.Errorf("got %+v, %v", reply, err)
				}
				time.Sleep(time.Minute) // for a retry in the background
				if left, _ := root.Poll(fleet.PollRequest(stream, topic, 0, 0, 10)); len(left) != 1 || runs.Load() != tt.runs {
					t.Errorf("%q are left after %d runs", left, runs.Load())
				}
			})
		})
	}
}

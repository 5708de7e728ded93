package access

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// These commands are authorized before the node catches up, and the metadata does not authorize them again.
func TestRevocationThatArrivesWhileACommandCatchesUp(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		n, k := fleet.StartRawKafka(f)
		f.Settle()
		root, node := n.Login(n.Leader()), n.Follower()
		stream, topic := root.NewTopic(1)
		root.Must(&wire.CreateUser{Username: "alice", Password: "password"}, nil)
		alice := fleet.Dial(t, n.S[node])
		alice.Login("alice", "password")
		k.Login = "\x00alice\x00password"
		kafka := k.Connect(fleet.KafkaAddressOf(node))
		reduced := wire.RootPermissions()
		reduced.Global.ManageServers, reduced.Global.ManageUsers = false, false
		revoke := func() {
			root.Must(&wire.UpdatePermissions{User: wire.Name("alice"), Permissions: wire.RootPermissions()}, nil)
			f.Settle()
			leader := n.Leader()
			// Otherwise this cut continues the last one, and the node refuses all requests because it has missed the leader for too long.
			f.Await("a heartbeat of the leader", n.S[node].Mesh.Node(n.S[leader].Self).Responds)
			f.CutLinks(true, node, leader)
			root.Must(&wire.UpdatePermissions{User: wire.Name("alice"), Permissions: reduced}, nil)
			alice.Must(&wire.GetImportTarget{}, nil) // the node has not seen the revocation
			time.AfterFunc(time.Millisecond, func() { f.CutLinks(false, node, leader) })
		}
		for _, q := range []wire.Request{
			&wire.MoveReplica{Stream: stream, Topic: topic, Cancel: true},
			&wire.RemoveNode{Name: "nobody"},
			&wire.DiscardPartition{Stream: stream, Topic: topic},
			&wire.RecoverPartition{Stream: stream, Topic: topic, DryRun: true},
			&wire.GiveUpObject{Stream: stream, Topic: topic},
			&wire.ExportCatalog{},
		} {
			revoke()
			if code := alice.Do(q).Code(); code != wire.ErrUnauthorized {
				t.Errorf("%v: status %d, want a denial", q.Code(), code)
			}
		}
		revoke()
		resp := kafka.Call(kmsg.NewPtrAlterPartitionAssignmentsRequest()).(*kmsg.AlterPartitionAssignmentsResponse)
		k.Want("reassignment", resp.ErrorCode, kerr.ClusterAuthorizationFailed)
	})
}

package server

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/whippetmq/whippet/wire"
)

// These commands are authorized before the node catches up, and the metadata does not authorize them again.
func TestRevocationThatArrivesWhileACommandCatchesUp(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		n, k := startRawKafka(f)
		f.settle()
		root, node := n.login(n.leader()), n.follower()
		stream, topic := root.topic(1)
		root.must(&wire.CreateUser{Username: "alice", Password: "password"}, nil)
		alice := dial(t, n.s[node])
		alice.login("alice", "password")
		k.login = "\x00alice\x00password"
		kafka := k.connect(kafkaAddressOf(node))
		reduced := wire.RootPermissions()
		reduced.Global.ManageServers, reduced.Global.ManageUsers = false, false
		revoke := func() {
			root.must(&wire.UpdatePermissions{User: wire.Name("alice"), Permissions: wire.RootPermissions()}, nil)
			f.settle()
			leader := n.leader()
			f.cutLinks(true, node, leader)
			root.must(&wire.UpdatePermissions{User: wire.Name("alice"), Permissions: reduced}, nil)
			alice.must(&wire.GetImportTarget{}, nil) // the node has not seen the revocation
			time.AfterFunc(time.Millisecond, func() { f.cutLinks(false, node, leader) })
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
			if code := alice.do(q).code(); code != wire.ErrUnauthorized {
				t.Errorf("%v: status %d, want a denial", q.Code(), code)
			}
		}
		revoke()
		resp := kafka.call(kmsg.NewPtrAlterPartitionAssignmentsRequest()).(*kmsg.AlterPartitionAssignmentsResponse)
		k.want("reassignment", resp.ErrorCode, kerr.ClusterAuthorizationFailed)
	})
}

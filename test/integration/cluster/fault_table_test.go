package cluster

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/wire"
)

// faultRow is a fault of n3, which follows the metadata leader n1 and leads one of three partitions. Each expectation lists the answers
// that are true, in alphabetical order.
type faultRow struct {
	name   string
	inject func(*fleet.FaultRig)
	after  time.Duration // until the answers are read; 0 = FaultSettles

	peer, peerClients string // n1's view of n3, and what n1's clients see
	own, ownClients   string // n3's view of itself, and what its clients see
}

const (
	notRunning = "not running"

	usable          = "Callable Connected Responds ServesClients Serving TakesFollowerFetches TakesLeadership TakesReplicas"
	servedByAll     = "3-brokers leader n3-healthy readyz receive servingz"
	servedWithoutN3 = "2-brokers leader readyz receive servingz"
	sentAway        = "closes-Kafka n3-healthy"
)

var faultTable = []faultRow{
	{
		name:   "none",
		inject: func(*fleet.FaultRig) {},
		peer:   usable, peerClients: servedByAll,
		own: "SeesQuorum", ownClients: servedByAll,
	},
	// The broken link shows before the timeout. Calls avoid the node at once, but a link that breaks must not move replicas or clients.
	{
		name:   "just killed",
		inject: func(r *fleet.FaultRig) { r.Fleet.Kill(3) },
		after:  200 * time.Millisecond,
		own:    notRunning, ownClients: notRunning,
		peer: "Responds ServesClients Serving TakesFollowerFetches TakesLeadership TakesReplicas", peerClients: servedByAll,
	},
	{
		name:   "killed",
		inject: func(r *fleet.FaultRig) { r.Fleet.Kill(3) },
		own:    notRunning, ownClients: notRunning,
		peer: "Gone", peerClients: servedWithoutN3,
	},
	// It is not Gone, because it may continue with its clients.
	{
		name: "paused",
		inject: func(r *fleet.FaultRig) {
			r.Net.Freeze(fleet.HostOf(3), true)
			r.T.Cleanup(func() { r.Net.Freeze(fleet.HostOf(3), false) })
		},
		own: notRunning, ownClients: notRunning,
		peer: "Connected", peerClients: servedWithoutN3,
	},
	// It still votes and answers calls. The roster keeps it, because it dismisses its sessions itself, after their last replies.
	{
		name:   "announced shutdown",
		inject: func(r *fleet.FaultRig) { _, _ = r.Fleet.Running[3].Host.HandOver(r.Ctx) },
		after:  200 * time.Millisecond,
		peer:   "Callable Connected Responds", peerClients: "2-brokers leader n3-healthy readyz receive servingz",
		own: "SeesQuorum", ownClients: servedByAll,
	},
	{
		name: "cut links",
		inject: func(r *fleet.FaultRig) {
			onLinks(r, func(n3, other string, on bool) { r.Net.Cut(n3, other, on); r.Net.Cut(other, n3, on) })
		},
		peer: "Gone", peerClients: servedWithoutN3,
		own: "CutOff Stranded", ownClients: sentAway,
	},
	{
		name:   "inbound firewall",
		inject: func(r *fleet.FaultRig) { onLinks(r, func(n3, other string, on bool) { r.Net.Block(other, n3, on) }) },
		peer:   "Gone", peerClients: servedWithoutN3,
		own: "CutOff Stranded", ownClients: sentAway,
	},
	{
		name:   "outbound firewall",
		inject: func(r *fleet.FaultRig) { onLinks(r, r.Net.Block) },
		peer:   "Connected Gone", peerClients: servedWithoutN3,
		own: "CutOff Stranded", ownClients: sentAway,
	},
	// n3 cannot tell this from the next row.
	{
		name:   "rejecting firewall",
		inject: func(r *fleet.FaultRig) { onLinks(r, r.Net.Reject) },
		peer:   "Gone", peerClients: servedWithoutN3,
		own: "", ownClients: sentAway,
	},
	// Nothing can change without n3, so it is not cut off.
	{
		name:   "stopped majority",
		inject: func(r *fleet.FaultRig) { r.Fleet.Kill(1); r.Fleet.Kill(2) },
		peer:   notRunning, peerClients: notRunning,
		own: "", ownClients: sentAway,
	},
	{
		name: "congested link",
		inject: func(r *fleet.FaultRig) {
			r.Net.Limit(fleet.HostOf(1), fleet.HostOf(3), simnet.Capacity{Rate: 256 << 10, Window: 32 << 10})
			keepWriting(r, 128<<10)
		},
		peer: usable, peerClients: servedByAll,
		own: "SeesQuorum", ownClients: "3-brokers leader n3-healthy receive servingz",
	},
	// It answers the calls that need no disk.
	{
		name:   "hung disk",
		inject: func(r *fleet.FaultRig) { delayDisk(r, time.Hour, vfs.OpWrite, vfs.OpSync) },
		peer:   "Callable Connected Responds Serving Unfit", peerClients: servedWithoutN3,
		own: "CutOff LeftBehind SeesQuorum Stranded", ownClients: "closes-Kafka",
	},
	{
		name:   "hung flushes",
		inject: func(r *fleet.FaultRig) { delayDisk(r, time.Hour, vfs.OpSync) },
		peer:   "Callable Connected Responds Serving Unfit", peerClients: servedWithoutN3,
		own: "CutOff LeftBehind SeesQuorum Stranded", ownClients: "closes-Kafka",
	},
	// Sessions stay, since it still follows the metadata. Kafka's clients need only nodes that lead something.
	{
		name:   "slow disk",
		inject: func(r *fleet.FaultRig) { delayDisk(r, 700*time.Millisecond, vfs.OpSync) },
		peer:   "Callable Connected Responds Serving Unfit", peerClients: "2-brokers leader n3-healthy readyz receive servingz",
		own: "SeesQuorum", ownClients: "2-brokers leader n3-healthy receive",
	},
	// Placement judges it by its free space, and it still serves reads and deletions.
	{
		name:   "full disk",
		inject: func(r *fleet.FaultRig) { r.Disks[3].SetCapacity(r.Disks[3].Used()); keepWriting(r, 64<<10) },
		peer:   "Callable Connected Responds ServesClients Serving TakesReplicas", peerClients: servedByAll,
		own: "SeesQuorum", ownClients: "3-brokers leader n3-healthy receive servingz",
	},
	// n1 cannot tell this from the previous row, so n3 has to send its clients away itself.
	{
		name: "full metadata disk",
		inject: func(r *fleet.FaultRig) {
			r.Disks[3].SetCapacity(r.Disks[3].Used())
			keepWriting(r, 64<<10)
			r.T.Cleanup(r.Fill(3, fleet.MetadataDir))
			r.LoginFrames011(1)
		},
		peer: "Callable Connected Responds ServesClients Serving TakesReplicas", peerClients: servedByAll,
		own: "CutOff LeftBehind SeesQuorum Stranded", ownClients: sentAway,
	},
}

var faultQueue = wire.QueueRef{Stream: wire.Name("s"), Topic: wire.Name("idle"), Name: "q"}

// onLinks applies a fault between n3 and each other node until the test ends.
func onLinks(r *fleet.FaultRig, set func(n3, other string, on bool)) {
	for _, other := range []string{fleet.HostOf(1), fleet.HostOf(2)} {
		set(fleet.HostOf(3), other, true)
		r.T.Cleanup(func() { set(fleet.HostOf(3), other, false) })
	}
}

// keepWriting gives n3 messages of a size to replicate until the test ends.
func keepWriting(r *fleet.FaultRig, size int) {
	r.T.Cleanup(r.Running.Wait)
	r.Running.Go(func() {
		for ; r.Ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			if _, err := r.Admin.Send(r.Ctx, "s", "t", wire.PartitionID(r.Led[1][0]), client.Message{Payload: make([]byte, size)}); err != nil {
				return
			}
		}
	})
}

func delayDisk(r *fleet.FaultRig, by time.Duration, kinds ...vfs.OpKind) {
	r.Delays[3].Store(&fleet.DiskDelay{By: by, Kinds: kinds})
	keepWriting(r, 1)
}

// clientView is what the clients of node i are told.
func clientView(r *fleet.FaultRig, i int) map[string]bool {
	var roster wire.Roster
	if reply := r.Sessions[i].Do(&wire.GetClusterMetadata{}); !reply.Ok() || roster.Decode(reply.Body) != nil {
		r.T.Fatalf("the roster of n%d: %v", i, reply)
	}
	brokers := r.AskForBrokers(i)
	ready, _ := r.CallHTTP(i, "GET", "/readyz", "", "")
	serving, _ := r.CallHTTP(i, "GET", "/servingz", "", "")
	return map[string]bool{
		"2-brokers": brokers == 2, "3-brokers": brokers == 3, "closes-Kafka": brokers < 0,
		"leader":     slices.ContainsFunc(roster.Nodes, func(n wire.Node) bool { return n.Role == wire.RoleLeader }),
		"n3-healthy": roster.Nodes[2].Status == wire.StatusHealthy,
		"readyz":     ready == http.StatusOK, "servingz": serving == http.StatusOK,
		"receive": r.Sessions[i].Do(&wire.ReceiveMessages{QueueRef: faultQueue, Count: 1}).Ok(),
	}
}

func expectAnswers(r *fleet.FaultRig, what, want string, ask func() map[string]bool) {
	if want == notRunning {
		return
	}
	answers := ask()
	maps.DeleteFunc(answers, func(_ string, yes bool) bool { return !yes })
	if got := strings.Join(slices.Sorted(maps.Keys(answers)), " "); got != want {
		r.T.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func TestFaultTable(t *testing.T) {
	t.Parallel()
	for _, row := range faultTable {
		t.Run(row.name, func(t *testing.T) {
			fleet.InVirtualTime(t, func(_ *testing.T, f *fleet.Fleet) {
				r := fleet.StartFaultRig(f)
				row.inject(r)
				time.Sleep(cmp.Or(row.after, fleet.FaultSettles)) // virtual
				expectAnswers(r, "peer", row.peer, r.PeerView)
				expectAnswers(r, "own", row.own, r.OwnView)
				expectAnswers(r, "peerClients", row.peerClients, func() map[string]bool { return clientView(r, 1) })
				expectAnswers(r, "ownClients", row.ownClients, func() map[string]bool { return clientView(r, 3) })
			})
		})
	}
}

package server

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
	"github.com/whippetmq/whippet/internal/testkit/simnet"
	"github.com/whippetmq/whippet/wire"
)

// faultRow is a fault of n3, which follows the metadata leader n1 and leads one of three partitions. Each expectation lists the answers
// that are true, in alphabetical order.
type faultRow struct {
	name   string
	inject func(*faultRig)
	after  time.Duration // until the answers are read; 0 = faultSettles

	peer, peerClients string // n1's view of n3, and what n1's clients see
	own, ownClients   string // n3's view of itself, and what its clients see
}

const (
	notRunning = "not running"

	usable          = "Callable Connected Responds ServesClients Serving TakesLeadership TakesReplicas"
	servedByAll     = "3-brokers leader n3-healthy readyz receive servingz"
	servedWithoutN3 = "2-brokers leader readyz receive servingz"
	sentAway        = "closes-Kafka n3-healthy"
)

var faultTable = []faultRow{
	{
		name:   "none",
		inject: func(*faultRig) {},
		peer:   usable, peerClients: servedByAll,
		own: "SeesQuorum", ownClients: servedByAll,
	},
	// The broken link shows before the timeout. Calls avoid the node at once, but a link that breaks must not move replicas or clients.
	{
		name:   "just killed",
		inject: func(r *faultRig) { r.fleet.kill(3) },
		after:  200 * time.Millisecond,
		own:    notRunning, ownClients: notRunning,
		peer: "Responds ServesClients Serving TakesLeadership TakesReplicas", peerClients: servedByAll,
	},
	{
		name:   "killed",
		inject: func(r *faultRig) { r.fleet.kill(3) },
		own:    notRunning, ownClients: notRunning,
		peer: "Gone", peerClients: servedWithoutN3,
	},
	// It is not Gone, because it may continue with its clients.
	{
		name: "paused",
		inject: func(r *faultRig) {
			r.net.Freeze(hostOf(3), true)
			r.t.Cleanup(func() { r.net.Freeze(hostOf(3), false) })
		},
		own: notRunning, ownClients: notRunning,
		peer: "Connected", peerClients: servedWithoutN3,
	},
	// It still votes and answers calls. The roster keeps it, because it dismisses its sessions itself, after their last replies.
	{
		name:   "announced shutdown",
		inject: func(r *faultRig) { _, _ = r.fleet.running[3].Host.HandOver(r.ctx) },
		after:  200 * time.Millisecond,
		peer:   "Callable Connected Responds", peerClients: "2-brokers leader n3-healthy readyz receive servingz",
		own: "SeesQuorum", ownClients: servedByAll,
	},
	{
		name: "cut links",
		inject: func(r *faultRig) {
			onLinks(r, func(n3, other string, on bool) { r.net.Cut(n3, other, on); r.net.Cut(other, n3, on) })
		},
		peer: "Gone", peerClients: servedWithoutN3,
		own: "CutOff Stranded", ownClients: sentAway,
	},
	{
		name:   "inbound firewall",
		inject: func(r *faultRig) { onLinks(r, func(n3, other string, on bool) { r.net.Block(other, n3, on) }) },
		peer:   "Gone", peerClients: servedWithoutN3,
		own: "CutOff Stranded", ownClients: sentAway,
	},
	{
		name:   "outbound firewall",
		inject: func(r *faultRig) { onLinks(r, r.net.Block) },
		peer:   "Connected Gone", peerClients: servedWithoutN3,
		own: "CutOff Stranded", ownClients: sentAway,
	},
	// n3 cannot tell this from the next row.
	{
		name:   "rejecting firewall",
		inject: func(r *faultRig) { onLinks(r, r.net.Reject) },
		peer:   "Gone", peerClients: servedWithoutN3,
		own: "", ownClients: sentAway,
	},
	// Nothing can change without n3, so it is not cut off.
	{
		name:   "stopped majority",
		inject: func(r *faultRig) { r.fleet.kill(1); r.fleet.kill(2) },
		peer:   notRunning, peerClients: notRunning,
		own: "", ownClients: sentAway,
	},
	{
		name: "congested link",
		inject: func(r *faultRig) {
			r.net.Limit(hostOf(1), hostOf(3), simnet.Capacity{Rate: 256 << 10, Window: 32 << 10})
			keepWriting(r, 128<<10)
		},
		peer: usable, peerClients: servedByAll,
		own: "SeesQuorum", ownClients: "3-brokers leader n3-healthy receive servingz",
	},
	// It answers the calls that need no disk.
	{
		name:   "hung disk",
		inject: func(r *faultRig) { delayDisk(r, time.Hour, vfs.OpWrite, vfs.OpSync) },
		peer:   "Callable Connected Responds Serving Unfit", peerClients: servedWithoutN3,
		own: "CutOff LeftBehind SeesQuorum Stranded", ownClients: "closes-Kafka",
	},
	{
		name:   "hung flushes",
		inject: func(r *faultRig) { delayDisk(r, time.Hour, vfs.OpSync) },
		peer:   "Callable Connected Responds Serving Unfit", peerClients: servedWithoutN3,
		own: "CutOff LeftBehind SeesQuorum Stranded", ownClients: "closes-Kafka",
	},
	// Sessions stay, since it still follows the metadata. Kafka's clients need only nodes that lead something.
	{
		name:   "slow disk",
		inject: func(r *faultRig) { delayDisk(r, 700*time.Millisecond, vfs.OpSync) },
		peer:   "Callable Connected Responds Serving Unfit", peerClients: "2-brokers leader n3-healthy readyz receive servingz",
		own: "SeesQuorum", ownClients: "2-brokers leader n3-healthy receive",
	},
	// Placement judges it by its free space, and it still serves reads and deletions.
	{
		name:   "full disk",
		inject: func(r *faultRig) { r.disks[3].SetCapacity(r.disks[3].Used()); keepWriting(r, 64<<10) },
		peer:   "Callable Connected Responds ServesClients Serving TakesReplicas", peerClients: servedByAll,
		own: "SeesQuorum", ownClients: "3-brokers leader n3-healthy receive servingz",
	},
	// n1 cannot tell this from the previous row, so n3 has to send its clients away itself.
	{
		name: "full metadata disk",
		inject: func(r *faultRig) {
			r.disks[3].SetCapacity(r.disks[3].Used())
			keepWriting(r, 64<<10)
			r.t.Cleanup(r.fill(3, metadataPath))
			r.loginFrames011(1)
		},
		peer: "Callable Connected Responds ServesClients Serving TakesReplicas", peerClients: servedByAll,
		own: "CutOff LeftBehind SeesQuorum Stranded", ownClients: sentAway,
	},
}

var faultQueue = wire.QueueRef{Stream: wire.Name("s"), Topic: wire.Name("idle"), Name: "q"}

// onLinks applies a fault between n3 and each other node until the test ends.
func onLinks(r *faultRig, set func(n3, other string, on bool)) {
	for _, other := range []string{hostOf(1), hostOf(2)} {
		set(hostOf(3), other, true)
		r.t.Cleanup(func() { set(hostOf(3), other, false) })
	}
}

// keepWriting gives n3 messages of a size to replicate until the test ends.
func keepWriting(r *faultRig, size int) {
	r.t.Cleanup(r.running.Wait)
	r.running.Go(func() {
		for ; r.ctx.Err() == nil; time.Sleep(200 * time.Millisecond) {
			if _, err := r.admin.Send(r.ctx, "s", "t", wire.PartitionID(r.led[1][0]), client.Message{Payload: make([]byte, size)}); err != nil {
				return
			}
		}
	})
}

func delayDisk(r *faultRig, by time.Duration, kinds ...vfs.OpKind) {
	r.delays[3].Store(&diskDelay{by, kinds})
	keepWriting(r, 1)
}

// clientView is what the clients of node i are told.
func clientView(r *faultRig, i int) map[string]bool {
	var roster wire.Roster
	if reply := r.sessions[i].do(&wire.GetClusterMetadata{}); !reply.ok() || roster.Decode(reply.body) != nil {
		r.t.Fatalf("the roster of n%d: %v", i, reply)
	}
	brokers := r.askForBrokers(i)
	ready, _ := r.callHTTP(i, "GET", "/readyz", "", "")
	serving, _ := r.callHTTP(i, "GET", "/servingz", "", "")
	return map[string]bool{
		"2-brokers": brokers == 2, "3-brokers": brokers == 3, "closes-Kafka": brokers < 0,
		"leader":     slices.ContainsFunc(roster.Nodes, func(n wire.Node) bool { return n.Role == wire.RoleLeader }),
		"n3-healthy": roster.Nodes[2].Status == wire.StatusHealthy,
		"readyz":     ready == http.StatusOK, "servingz": serving == http.StatusOK,
		"receive": r.sessions[i].do(&wire.ReceiveMessages{QueueRef: faultQueue, Count: 1}).ok(),
	}
}

func expectAnswers(r *faultRig, what, want string, ask func() map[string]bool) {
	if want == notRunning {
		return
	}
	answers := ask()
	maps.DeleteFunc(answers, func(_ string, yes bool) bool { return !yes })
	if got := strings.Join(slices.Sorted(maps.Keys(answers)), " "); got != want {
		r.t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func TestFaultTable(t *testing.T) {
	t.Parallel()
	for _, row := range faultTable {
		t.Run(row.name, func(t *testing.T) {
			inVirtualTime(t, func(_ *testing.T, f *fleet) {
				r := startFaultRig(f)
				row.inject(r)
				time.Sleep(cmp.Or(row.after, faultSettles)) // virtual
				expectAnswers(r, "peer", row.peer, r.peerView)
				expectAnswers(r, "own", row.own, r.ownView)
				expectAnswers(r, "peerClients", row.peerClients, func() map[string]bool { return clientView(r, 1) })
				expectAnswers(r, "ownClients", row.ownClients, func() map[string]bool { return clientView(r, 3) })
			})
		})
	}
}

package chaos

import (
	"encoding/json"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/test/e2e/harness"
)

// A link is one direction between two nodes. All their connections share it, whichever node has dialed.
type link struct{ from, to int }

var links = []link{{0, 1}, {0, 2}, {1, 0}, {1, 2}, {2, 0}, {2, 1}}

// host is the address at which the first node dials the second. It tells their packets from all others.
func (l link) host() string { return fmt.Sprintf("127.1.%d.%d", l.from+1, l.to+1) }

// id is the number of the link's traffic class and of its queue.
func (l link) id() string { return fmt.Sprintf("%d%d", l.from+1, l.to+1) }

func bytesPerSecond() int { return *mbit * 1_000_000 / 8 }

// limitLinks shapes the traffic in the kernel, so that the nodes' sockets see real congestion, which a proxy's buffers would hide.
// Clients are not limited.
func limitLinks(t *testing.T) {
	loopback, err := net.InterfaceByName("lo")
	must(t, err)
	if loopback.Flags&net.FlagUp != 0 {
		t.Fatal(`-mbit needs a new network namespace: run "make chaos MBIT=n"`)
	}
	execute(t, "ip link set lo up mtu 1500")
	execute(t, "tc qdisc add dev lo root handle 1: htb")
	for _, l := range links {
		const filter = "tc filter add dev lo parent 1: protocol ip u32 match ip %s %s flowid 1:%s"
		queue := max(bytesPerSecond()/50, 128<<10) // 20 ms, or two of the largest segments
		execute(t, "tc class add dev lo parent 1: classid 1:%s htb rate %dmbit burst 64k cburst 64k quantum 65536", l.id(), *mbit)
		execute(t, "tc qdisc add dev lo parent 1:%s handle %s: bfifo limit %d", l.id(), l.id(), queue)
		execute(t, filter, "dst", l.host(), l.id())
		execute(t, filter, "src", link{l.to, l.from}.host(), l.id())
	}
}

// useLinks makes a node dial its peers over the limited links from its next start on.
func useLinks(n *harness.Node) {
	n.EditRoster = func(e *harness.RosterEntry) {
		e.IP, e.Advertised = link{n.Index, e.ReplicaID}.host(), "127.0.0.1"
		if e.ReplicaID == n.Index {
			e.IP = "self.invalid" // never dialed; a node with a DNS name listens on all addresses
		}
	}
}

// measureLinks returns the percentage of each link's capacity that is used during the next period.
func measureLinks(t *testing.T, period time.Duration) (percent []int) {
	began, before := time.Now(), sentBytes(t)
	clock.Sleep(t.Context(), period)
	after := sentBytes(t)
	capacity := time.Since(began).Seconds() * float64(bytesPerSecond())
	for _, l := range links {
		percent = append(percent, int(100*float64(after[l.id()]-before[l.id()])/capacity))
	}
	return percent
}

// sentBytes returns the kernel's counters by link id.
func sentBytes(t *testing.T) map[string]int64 {
	var queues []struct {
		Handle string
		Bytes  int64
	}
	must(t, json.Unmarshal(execute(t, "tc -s -j qdisc show dev lo"), &queues))
	sent := map[string]int64{}
	for _, q := range queues {
		sent[strings.TrimSuffix(q.Handle, ":")] = q.Bytes
	}
	return sent
}

func execute(t *testing.T, format string, args ...any) []byte {
	t.Helper()
	words := strings.Fields(fmt.Sprintf(format, args...))
	command := exec.CommandContext(t.Context(), words[0], words[1:]...)
	command.Stderr = t.Output()
	out, err := command.Output()
	if err != nil {
		t.Fatalf("%v: %v", command, err)
	}
	return out
}

package disks

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
	"github.com/whippetmq/whippet/test/e2e/harness"
)

var (
	minutes = flag.Int("minutes", 0, "the length of TestSoak")
	release = flag.String("from", "", "the binary of the previous release, from which TestSoak upgrades its nodes")
)

// soakFaults leaves out the faults that need other topics, and the restore of snapshots, after which the ledgers excuse more.
func soakFaults() []fault {
	all := slices.DeleteFunc(slices.Clone(faults), func(f fault) bool {
		return f.nodes != 3 || f.caching != someCache || f.name == "snapshots"
	})
	for count := 1; count <= 3; count++ {
		all = append(all, fault{name: fmt.Sprint("kill ", count), inject: func(l *load) []*machine { return l.kill(l.site.pick(count)) }})
	}
	return all
}

func (l *load) kill(machines []*machine) []*machine {
	for _, m := range machines {
		must(l.t, m.Kill())
	}
	return machines
}

// TestSoak keeps one cluster and its ledgers through an upgrade, kills and power failures. "cluster health" must name each outage.
func TestSoak(t *testing.T) {
	if *minutes == 0 {
		t.Skip("needs -minutes")
	}
	end := time.Now().Add(time.Duration(*minutes) * time.Minute)
	current, err := harness.Binary("")
	must(t, err)
	t.Setenv(harness.BinaryVariable, *release)
	rng := rand.New(rand.NewPCG(testseed.Get(t), 0))
	mode := someCache
	if *release != "" {
		mode = noneCache // that release lacks the config
	}
	s := soak{startLoad(t, startSite(t, rng, "ext4", 3), mode), current}
	defer s.logLosses()
	s.awaitRecords(50)
	s.check()
	t.Setenv(harness.BinaryVariable, current)
	if *release != "" {
		s.upgrade()
	}
	all := soakFaults()
	for time.Now().Before(end) && !t.Failed() {
		s.runOutage(all[rng.IntN(len(all))], schedules[rng.IntN(len(schedules))])
	}
}

// soak is a load whose outages an operator watches.
type soak struct {
	*load

	cli string // path
}

// upgrade restarts the nodes in turn, and kills each once while the cluster is in that state. Power failures come later, because the
// previous release does not flush default topics.
func (s soak) upgrade() {
	keepRunning := schedules[len(schedules)-1]
	for _, m := range s.site.machines {
		s.runOutage(fault{name: "upgrade", inject: func(*load) []*machine {
			must(s.t, m.Stop(s.t.Context()))
			return []*machine{m}
		}}, keepRunning)
		kill := func(l *load) []*machine { return l.kill([]*machine{m}) }
		s.runOutage(fault{name: "kill during the upgrade", inject: kill}, keepRunning)
	}
}

func (s soak) runOutage(f fault, consumers schedule) {
	watched := f
	watched.inject = func(l *load) []*machine {
		down := f.inject(l)
		began := time.Now()
		harness.Eventually(s.t, harness.Patience, "health to name the outage", func(ctx context.Context) error {
			return s.checkHealth(ctx, down)
		})
		s.t.Logf("%s: health named %d nodes after %.1f s", f.name, len(down), time.Since(began).Seconds())
		return down
	}
	s.runRound(watched, consumers)
	harness.Eventually(s.t, 3*harness.Patience, "a healthy cluster", func(ctx context.Context) error { return s.checkHealth(ctx, nil) })
}

// checkHealth returns an error unless "cluster health" names the machines that are down, and succeeds only if there are none. If no node
// can answer, its error must have their addresses.
func (s soak) checkHealth(ctx context.Context, down []*machine) error {
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(ctx, s.cli, "cluster", "health", "--json", "--brokers", strings.Join(s.site.Addrs(), ","),
		"-u", harness.Username, "-p", harness.Password)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	err := cmd.Run()
	mismatch := fmt.Errorf("cluster health: %v: %s%s", err, &stdout, &stderr)
	if (err == nil) != (len(down) == 0) {
		return mismatch
	}
	var health apijson.ClusterHealth
	_ = json.Unmarshal([]byte(stdout.String()), &health) // without a verdict, it names no node
	for _, m := range down {
		named := slices.Contains(health.NodesDown, m.Name)
		if len(down) == len(s.site.machines) {
			named = strings.Contains(stderr.String(), m.Addr())
		}
		if !named {
			return mismatch
		}
	}
	return nil
}

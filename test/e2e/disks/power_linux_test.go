package disks

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/testseed"
	"github.com/whippetmq/whippet/test/e2e/harness"
	"github.com/whippetmq/whippet/wire"
)

var (
	python    = flag.String("python", "", "an interpreter with Kafka's Python clients and Iggy's of protocol 0.11")
	python012 = flag.String("python-0.12", "", "an interpreter with Iggy's client of protocol 0.12")
	classPath = flag.String("classpath", "", "the jars of Apache Kafka, and the classes of programs/Consumers.java")
	rounds    = flag.Int("rounds", 3, "power failures in each test")
)

// fault damages a site, and returns the machines that are to be started.
type fault struct {
	name    string
	nodes   int
	inject  func(*load) []*machine
	caching caching
}

var faults = []fault{
	{"single", 1, cutAll, someCache},
	{"one", 3, func(l *load) []*machine { return l.cutPower(l.site.pick(1)) }, someCache},
	{"two", 3, func(l *load) []*machine { return l.cutPower(l.site.pick(2)) }, someCache},
	{"all", 3, cutAll, someCache},
	{"majority", 3, cutAndReturnTwo, noneCache}, // a topic that caches writes waits for the last node
	{"caching", 3, cutAll, allCache},
	{"again", 3, cutDuringRecovery, someCache},
	{"replaced", 3, cutAndReplaceOne, someCache},
	{"stopping", 3, cutDuringShutdown, someCache},
	{"snapshots", 3, restoreSnapshots, someCache},
}

// cutPower tells the ledgers what may be lost.
func (l *load) cutPower(machines []*machine) []*machine {
	began := time.Now()
	l.site.cutPower(machines)
	l.cuts++
	if 2*len(machines) > len(l.site.machines) {
		l.risks = append(l.risks, risk{from: began, to: time.Now().Add(time.Second)}) // a reply may be on its way
	}
	return machines
}

// awaitRandomMoment chooses when a fault strikes.
func (l *load) awaitRandomMoment(within time.Duration) {
	<-time.After(time.Duration(l.site.rng.Int64N(int64(within))))
}

func cutAll(l *load) []*machine { return l.cutPower(l.site.machines) }

// cutAndReturnTwo starts the first node in any case, because Iggy's clients know no other.
func cutAndReturnTwo(l *load) []*machine {
	down := cutAll(l)
	second := 1 + l.site.rng.IntN(2)
	l.site.absent = down[3-second]
	return []*machine{down[0], down[second]}
}

func cutDuringRecovery(l *load) []*machine {
	down := l.cutPower(l.site.machines)
	for range 1 + l.site.rng.IntN(3) {
		l.site.start(down)
		l.awaitRandomMoment(4 * time.Second)
		l.cutPower(down)
	}
	return down
}

func cutAndReplaceOne(l *load) []*machine {
	down := l.cutPower(l.site.machines)
	must(l.t, os.RemoveAll(l.site.pick(1)[0].Dir))
	return down
}

func cutDuringShutdown(l *load) []*machine {
	var stopping sync.WaitGroup
	defer stopping.Wait()
	for _, m := range l.site.machines {
		stopping.Go(func() { _ = m.Stop(context.Background()) }) // the power fails first, or not
	}
	l.awaitRandomMoment(time.Second)
	return l.cutPower(l.site.machines)
}

// restoreSnapshots copies the disks seconds apart, and restores those copies. The nodes cannot tell that from a power failure.
func restoreSnapshots(l *load) []*machine {
	began := time.Now()
	for _, m := range l.site.machines {
		run(l.t, "cp", "--reflink=always", m.disk.image, m.disk.image+".snapshot")
		l.awaitRandomMoment(3 * time.Second)
	}
	down := l.cutPower(l.site.machines)
	l.risks = append(l.risks, risk{from: began, to: time.Now(), flushed: true})
	for _, m := range down {
		m.disk.unmount()
		must(l.t, os.Rename(m.disk.image+".snapshot", m.disk.image))
		m.disk.mount()
	}
	return down
}

// replaceDivergedNodes follows the health check until it is satisfied. The two oldest snapshots may continue without the newest one, whose
// node then keeps its records instead of following.
func (l *load) replaceDivergedNodes() {
	harness.Eventually(l.t, 3*harness.Patience, "a healthy cluster", func(ctx context.Context) error {
		info, err := l.client.ClusterInfo(ctx, wire.GetClusterInfo{Health: true})
		if err != nil || apijson.ClusterHealthOf(info).Healthy {
			return err
		}
		for _, m := range l.site.machines {
			diverged := func(f wire.HealthFinding) bool {
				return f.Node == m.Name && strings.Contains(f.Problem, "records that its leader has lost")
			}
			if slices.ContainsFunc(info.Health.Findings, diverged) {
				l.t.Logf("%s has diverged, and is replaced", m.Name)
				must(l.t, m.Stop(l.t.Context()))
				must(l.t, os.RemoveAll(m.Dir))
				l.site.start([]*machine{m})
				break
			}
		}
		return fmt.Errorf("%+v", info.Health.Diagnosis)
	})
}

// schedule says what the consumers do around a power failure. fail returns when the nodes are ready again.
type schedule struct {
	name        string
	writtenBack float64 // see site
	run         func(l *load, fail func())
}

var schedules = []schedule{
	{"consumers restart after new records", 0, func(l *load, fail func()) {
		l.stopConsumers()
		fail()
		l.awaitRecords(100)
		l.startConsumers()
	}},
	{"consumers restart before new records", 0.1, func(l *load, fail func()) {
		l.stopConsumers()
		l.producing.Lock()
		defer l.producing.Unlock()
		fail()
		l.startConsumers()
		l.awaitGroups()
	}},
	{"consumers keep running", 0.3, func(_ *load, fail func()) { fail() }},
}

func TestPowerFailures(t *testing.T) {
	if *python == "" {
		t.Skip(`"make test-disks" runs this test`)
	}
	for _, format := range []string{"ext4", "xfs"} {
		for _, f := range faults {
			t.Run(format+"/"+f.name, func(t *testing.T) {
				rng := rand.New(rand.NewPCG(testseed.Get(t), 0))
				l := startLoad(t, startSite(t, rng, format, f.nodes), f.caching)
				defer l.logLosses()
				l.awaitRecords(50)
				l.check()
				for round := 0; round < *rounds && !t.Failed(); round++ {
					l.runRound(f, schedules[round%len(schedules)])
				}
			})
		}
	}
}

// A cluster of the previous release caches the writes of its default topics. The power fails as soon as its upgrade is complete.
func TestPowerFailureAfterAnUpgrade(t *testing.T) {
	if *python == "" {
		t.Skip(`"make test-disks" runs this test`)
	}
	current, err := harness.Binary("")
	must(t, err)
	t.Setenv(harness.BinaryVariable, harness.PreviousBinary(t))
	rng := rand.New(rand.NewPCG(testseed.Get(t), 0))
	l := startLoad(t, startSite(t, rng, "ext4", 3), noneCache)
	l.awaitRecords(50)
	l.check()
	t.Setenv(harness.BinaryVariable, current)
	for _, m := range l.site.machines {
		l.awaitRecords(50)
		must(t, m.Stop(t.Context()))
		must(t, m.Start())
		l.site.awaitReady()
	}
	harness.Eventually(t, harness.Patience, "the new cluster version", func(context.Context) error {
		if got := l.site.LoggedVersion(); got != int(metadata.Newest) {
			return fmt.Errorf("it is %d", got)
		}
		return nil
	})
	l.site.start(cutAndReturnTwo(l))
	l.site.awaitReady()
	l.awaitRecords(50)
	l.check()
	l.site.returnAbsent()
	l.check()
}

func (l *load) runRound(f fault, s schedule) {
	l.site.writtenBack = s.writtenBack
	l.awaitRandomMoment(5 * time.Second)
	s.run(l, func() {
		down := f.inject(l)
		began := time.Now()
		l.site.start(down)
		if slices.ContainsFunc(l.risks, func(r risk) bool { return r.flushed }) {
			l.replaceDivergedNodes()
		}
		l.site.awaitReady()
		l.t.Logf("%s: the nodes were ready after %.1f s", s.name, time.Since(began).Seconds())
	})
	l.awaitRecords(50)
	l.check()
	l.site.returnAbsent()
	if slices.ContainsFunc(l.site.machines, func(m *machine) bool { return !m.Running() }) {
		l.t.Error("a node has ended")
	}
}

func TestMain(m *testing.M) { harness.Main(m) }

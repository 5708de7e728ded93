package simulation

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	startCachingRow, stopCachingRow, blackoutRow = "start caching", "stop caching", "blackout"
	majorityReturnsRow                           = "majority returns"

	onOneNode, onAMajority = "on one node", "on a majority"
	thenABlackout          = "then a blackout"
)

// durabilityRows switch write.caching on a topic in use, and cut the power of several nodes.
var durabilityRows = []row{
	{name: startCachingRow, run: startCaching},
	{name: stopCachingRow, run: stopCaching, sometimes: []string{thenABlackout}},
	{name: blackoutRow, run: blackout, sometimes: []string{onOneNode, onAMajority, onAllNodes}},
}

// addDurability lets some topics cache writes, and switches one back and forth, with power failures at the file operations of a switch.
// It has its own random numbers, so that it leaves the rest of a seed's plan as it is.
func addDurability(p *Plan) {
	rng := rand.New(rand.NewPCG(p.Seed, 0x6361636865))
	for i, t := range p.Topics {
		p.Topics[i].Caching = !t.Persisted && p.Cluster.Version == 0 && oneIn(rng, 3)
	}
	if oneIn(rng, 3) {
		addSwitches(rng, p)
		slices.SortStableFunc(p.Steps, func(a, b Step) int { return cmp.Compare(a.At, b.At) })
	}
	vulnerable := func(t Topic) bool { return t.Caching || t.Factor == 1 || t.Factor == 2 }
	if threeNodes(p.Cluster) && !slices.ContainsFunc(p.Topics, vulnerable) && findRow(p.Outage.Row).isFault() && oneIn(rng, 2) {
		p.Outage.Row = majorityReturnsRow
	}
}

func addSwitches(rng *rand.Rand, p *Plan) {
	next := generateStep(rng, p, *findRow(stopCachingRow), nil)
	next.At /= 4
	caches := p.Topics[next.Topic].Caching
	for range 1 + rng.IntN(4) {
		caches = !caches
		next.Row = stopCachingRow
		if caches {
			next.Row = startCachingRow
		}
		p.Steps = append(p.Steps, next)
		if oneIn(rng, 2) {
			cut := generateStep(rng, p, *findRow(blackoutRow), nil)
			cut.follow(next, 0, &Trigger{Files: pick(rng, MetadataFiles, MarkFiles, MarkFiles, MarkFiles), Nth: 1 + rng.IntN(12)})
			cut.Target = Triggering
			cut.Lasts /= 8
			p.Steps = append(p.Steps, cut)
		}
		next.At += Millis(rng.IntN(pick(rng, 100, 5000, 8000)))
		next.Seed = rng.Uint32()
	}
}

func startCaching(s *step) bool {
	if slices.ContainsFunc(s.members(), func(n *node) bool { return n.flushFaults.Load() > 0 }) {
		return false // the model was told of that damage when it could take nothing
	}
	ended := s.history.TryCacheWrites(s.topic.name)
	if ended == nil || !s.setCaching(true) {
		return false
	}
	ended()
	return true
}

// stopCaching repeats its request, as the error of an incomplete switch advises.
func stopCaching(s *step) bool {
	for range 3 {
		confirmed := s.history.FlushWrites(s.topic.name)
		creations := s.topic.creations.Load()
		if !s.setCaching(false) {
			continue
		}
		if s.recreating.Load() || s.topic.creations.Load() != creations {
			return false // the request may have met the former topic
		}
		confirmed()
		if oneIn(s.rng, 2) {
			s.saw(thenABlackout)
			s.cutPower(s.members())()
		}
		return true
	}
	return false
}

// setCaching uses any of the requests that can change write.caching.
func (s *step) setCaching(on bool) bool {
	defer s.prolongSwitches()()
	value := strconv.FormatBool(on)
	what := "set write.caching of " + s.topic.name + " to " + value
	switch s.rng.IntN(3) {
	case 0:
		return nil == s.operate(what, func(ctx context.Context, c *client.Client) error {
			return c.SetWriteCaching(ctx, stream, s.topic.name, on)
		})
	case 1:
		return nil == s.operate(what, func(ctx context.Context, c *client.Client) error {
			return c.UpdateTopic(ctx, stream, s.topic.name, s.topic.name, wire.Options{}.Set(wire.OptWriteCaching, wire.StringValue(value)))
		})
	}
	return s.operateWithKafka(what, func(ctx context.Context, admin *kadm.Client) error {
		results, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: wire.OptWriteCaching, Value: &value}}, s.topic.kafkaName())
		if err != nil {
			return err
		}
		result, err := results.On(s.topic.kafkaName(), nil)
		return errors.Join(err, result.Err)
	})
}

// prolongSwitches gives each change to the caching marks a duration, so that a fault can fall between two of them. The writer holds a
// mutex meanwhile, which would stop the time of the ordinary runtime.
func (s *step) prolongSwitches() (end func()) {
	var removals []func()
	for _, n := range s.members() {
		removals = append(removals, n.addDiskFault(func(op vfs.Op) (time.Duration, error) {
			if !replayable || !op.Kind.Changes() || !MarkFiles.includes(op.Name) {
				return 0, nil
			}
			return upTo(n.rng, 30*time.Millisecond), nil
		}))
	}
	return func() {
		for _, remove := range removals {
			remove()
		}
	}
}

func blackout(s *step) bool {
	nodes := s.powerCircuit(s.node)
	defer s.cutPower(nodes)()
	s.last()
	return true
}

// powerCircuit returns a node alone, with a majority, or with all others.
func (s *step) powerCircuit(n *node) []*node {
	others := without(s.members(), n)
	s.rng.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	extent := pick(s.rng, onOneNode, onAMajority, onAllNodes)
	s.saw(extent)
	switch extent {
	case onOneNode:
		others = nil
	case onAMajority:
		others = others[:(len(others)+1)/2]
	}
	return append(others, n)
}

// cutPower takes the page cache of those nodes for which the model permits it. They stay down until release is called.
func (s *step) cutPower(nodes []*node) (release func()) {
	var releases []func()
	for _, n := range nodes {
		if s.history.PermitNodeDamage(n.name, model.Unflushed) {
			releases = append(releases, s.cutPowerOf(n))
		}
	}
	return func() {
		for _, release := range releases {
			release()
		}
	}
}

func (s *step) cutPowerOf(n *node) (release func()) {
	release = n.kill()
	s.log(n.name, "loses power")
	n.damageAll(model.Unflushed)
	s.inflict(func() { n.reboot(func(disk *vfs.Mem) *vfs.Mem { return disk.CrashClone(s.rng.Uint64()) }) })
	return release
}

// serveWithMajority cuts the power of all nodes, and keeps one down until every client has continued: also groups, transactions, queues
// and the registry. That needs a cluster in which everything is durable and has three intact replicas.
func serveWithMajority(m *maintenance) bool {
	vulnerable := func(t *topic) bool { return m.history.CachesWrites(t.name) || m.history.Factor(t.name) < 3 }
	damaged := func(n *node) bool { return m.history.Damaged(n.name, model.Coordinators) != 0 }
	redundant := !slices.ContainsFunc(m.partitions(), func(p model.Partition) bool { return !slices.Contains(m.redundant, p) })
	if !redundant || slices.ContainsFunc(m.ownTopics(), vulnerable) || slices.ContainsFunc(m.members(), damaged) {
		return false
	}
	defer m.cutPower([]*node{m.node})()
	m.cutPower(without(m.members(), m.node))()
	restarted := m.now()
	why := m.await(resumeLimit, func() string { return m.stuckClient(restarted) })
	if why != "" {
		m.fail(model.ClientsRecover, "all nodes but %s are back after a power failure, but %s", m.node.name, why)
	}
	return true
}

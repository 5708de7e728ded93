package fleet

import (
	"testing"

	"github.com/whippetmq/whippet/server"
)

// losesEverything is a seed with which the disks of machines 0 to 2 keep no unflushed write.
const losesEverything = 82

// PowerRig is a cluster of three with Kafka's listener and the topic "t", whose nodes lose power together. Node 1 always returns.
type PowerRig struct {
	*Nodes

	Kafka *RawKafka

	seed      uint64
	returning []int
}

// RunPowerRig runs a test in virtual time: once with all nodes returning, and once without each of the nodes 0 and 2.
func RunPowerRig(t *testing.T, run func(*testing.T, *PowerRig), changes ...func(*server.Config)) {
	for name, rig := range map[string]PowerRig{
		"all return":                  {seed: losesEverything, returning: []int{0, 1, 2}},
		"without n2":                  {seed: losesEverything, returning: []int{0, 1}},
		"without n0, with torn files": {returning: []int{1, 2}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			InVirtualTime(t, func(t *testing.T, f *Fleet) {
				rig.Nodes = StartNodes(f, func(c *server.Config) {
					WithKafka(c)
					for _, change := range changes {
						change(c)
					}
				})
				rig.Kafka = NewRawKafka(f, 1)
				run(t, &rig)
			})
		})
	}
}

// FailPower cuts the power of all nodes, and waits until those that return are ready.
func (r *PowerRig) FailPower() {
	r.T.Helper()
	for i, node := range r.S {
		if node != nil {
			r.Crash(i)
		}
	}
	for _, i := range r.returning {
		r.Disks[i] = r.Disks[i].RemountClone(r.seed)
		r.Restart(i)
	}
	for _, i := range r.returning {
		r.Await("a node to be ready", func() bool { return r.S[i].Condition() == "ready" })
	}
	clear(r.Kafka.Conns)
}

package storage

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/wire"
)

// awaitProblem waits until the health check of node 1 reports a problem with all of the given texts.
func awaitProblem(f *fleet.Fleet, texts ...string) (problem wire.HealthFinding) {
	f.T.Helper()
	f.Await("the problem "+strings.Join(texts, ", "), func() bool {
		for _, problem = range healthOf(f).Findings {
			if containsAll(problem.Problem, texts) {
				return true
			}
		}
		return false
	})
	return problem
}

func containsAll(s string, texts []string) bool {
	for _, text := range texts {
		if !strings.Contains(s, text) {
			return false
		}
	}
	return true
}

func healthOf(f *fleet.Fleet) (health *wire.ClusterHealth) {
	f.T.Helper()
	f.With(1, func(ctx context.Context, c *client.Client) error {
		info, err := c.ClusterInfo(ctx, wire.GetClusterInfo{Health: true})
		if err == nil {
			health = info.Health
		}
		return err
	})
	return health
}

// All nodes lose power while a topic caches writes, and n3 does not return by itself.
// The test follows each remedy of health and of lost-quorum.md.
func TestPowerFailureWaitsForTheLastNode(t *testing.T) {
	t.Parallel()
	for name, remedy := range map[string]func(f *fleet.Fleet, start func(int)){
		"start it": func(_ *fleet.Fleet, start func(int)) { start(3) },
		"replace it": func(f *fleet.Fleet, start func(int)) {
			delete(f.Disks, 3)
			start(3)
		},
		"declare it dead": func(f *fleet.Fleet, _ func(int)) {
			f.With(1, func(ctx context.Context, c *client.Client) error {
				return c.RemoveNode(ctx, wire.RemoveNode{Name: "n3", Dead: true})
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
				start := func(i int) { f.Start(i, fleet.Founder(i, 3), fleet.WithKafka) }
				for i := 1; i <= 3; i++ {
					start(i)
				}
				f.Settle()
				f.CreateTopic(1)
				cacheWrites(f)
				f.Send(1, "a")
				commitOffset(f)
				for i := 1; i <= 3; i++ {
					f.Kill(i)
				}
				for i := 1; i <= 3; i++ {
					f.Disks[i] = f.Disks[i].RemountClone(uint64(i))
				}
				start(1)
				start(2)

				awaitProblem(f, "after a power failure", "wait for n3", "`whippet cluster remove-node n3 --dead`", "gives up those records")
				if healthOf(f).OfflineCount == 0 {
					t.Error("no partition is offline")
				}
				remedy(f, start)
				f.Await("the end of the wait", func() bool {
					health := healthOf(f)
					return health.OfflineCount == 0 && len(health.Findings) == 0
				})
				f.Send(1, "b")
				commitOffset(f)
			})
		})
	}
}

// commitOffset commits an offset of a Kafka group, which needs a coordinator.
func commitOffset(f *fleet.Fleet) {
	f.T.Helper()
	kafka := f.KafkaClient(1)
	defer kafka.Close()
	var offsets kadm.Offsets
	offsets.AddOffset("s.t", 0, 1, -1)
	err := kadm.NewClient(kafka).CommitAllOffsets(f.T.Context(), "group", offsets)
	if err != nil {
		f.T.Fatal(err)
	}
}

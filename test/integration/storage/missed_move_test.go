package storage

import (
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/state/metadata"
)

func TestReplicaThatMissedTwoMovesWakesItsLeader(t *testing.T) {
	withArchive(t, func(t *testing.T, a *archive) {
		start := a.foundWithReplicasOn(5, "", 3, 4, 5)
		a.Stop(5)
		for _, move := range [][2]string{{"n3", "n1"}, {"n4", "n2"}} {
			a.must(a.c.MoveReplica(t.Context(), metadata.KafkaStream, "archive", 0, move[0], move[1]))
			a.awaitFactor(3)
		}
		time.Sleep(5 * time.Second) // virtual: the group falls asleep
		start(5)
		began := time.Now()
		a.Await("the new members", func() bool { return a.replica(5) != nil && a.replica(5).Mover().Members().OnNode(2) != 0 })
		if took := time.Since(began); took > 15*time.Second {
			t.Errorf("the replica had no leader for %v", took)
		}
	})
}

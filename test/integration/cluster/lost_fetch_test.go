package cluster

import (
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

func TestWaitingFetchReportsLostPartition(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, machines *fleet.Fleet) {
		f := fleet.StartFarTopic(machines, nil)
		f.Halt(f.Far[0])
		f.ReplaceWithFile(f.Far[0], f.Only(f.Far[0], "streams/*/topics/*/partitions/0-*"))
		f.Restart(f.Far[0])
		entry := f.S[f.Entry]
		fetcher := fleet.NewFetcher(t, entry)
		link := fetcher.Login(entry, fleet.RootCredentials)
		link.Write(fetcher.FetchFrame(1, 0))
		if got := fleet.SectionsOf(link.Read()); got != "0!4011" {
			t.Errorf("fetched %s", got)
		}
	})
}

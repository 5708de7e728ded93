package server

import "testing"

func TestWaitingFetchReportsLostPartition(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T, machines *fleet) {
		f := startFarTopic(machines, nil)
		f.halt(f.far[0])
		f.replaceWithFile(f.far[0], f.only(f.far[0], "streams/*/topics/*/partitions/0-*"))
		f.restart(f.far[0])
		entry := f.s[f.entry]
		fetcher := newFetcher(t, entry)
		link := fetcher.login(entry, rootCredentials)
		link.write(fetcher.fetchFrame(1, 0))
		if got := sectionsOf(link.read()); got != "0!4011" {
			t.Errorf("fetched %s", got)
		}
	})
}

package server

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestWaitingFetchReportsLostPartition(t *testing.T) {
	f := startFarTopic(t, nil)
	f.halt(f.far[0])
	dirs, err := filepath.Glob(filepath.Join(f.dirs[f.far[0]], "streams/*/topics/*/partitions/0-*"))
	if err != nil || len(dirs) != 1 {
		t.Fatal(dirs, err)
	}
	if err := errors.Join(os.RemoveAll(dirs[0]), os.WriteFile(dirs[0], nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	f.restart(f.far[0])
	entry := f.s[f.entry]
	fetcher := newFetcher(t, entry)
	link := fetcher.login(entry, rootCredentials)
	link.write(fetcher.fetchFrame(1, 0))
	if got := sectionsOf(link.read()); got != "0!4011" {
		t.Errorf("fetched %s", got)
	}
}

package compat

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/backup"
	"github.com/whippetmq/whippet/test/e2e/harness"
)

// The prune fixture holds a location that had three backups. The prune of the first has finished, and that of the second was interrupted
// before it deleted a file. The third shares files with both.
const (
	pruneArchive = "pruned.zip"
	pruneDir     = "location"
)

var errInterrupted = errors.New("interrupted")

// undeletable is a store in which a prune fails once it has unlisted its backups.
type undeletable struct{ backup.Store }

func (u undeletable) Delete(ctx context.Context, names []string) error {
	if slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, "data/") }) {
		return errInterrupted
	}
	return u.Store.Delete(ctx, names) // a prune first checks that it may delete
}

func recordPrune(t *testing.T, dir string) {
	ctx := bounded(t)
	files := t.TempDir()
	location := filepath.Join(files, pruneDir)
	c := harness.New(t, harness.Options{})
	cl, _ := c.Client(t, 0)
	for i := range 3 {
		own := fmt.Sprint("only-in-backup-", i)
		for _, topic := range []string{"events", own} {
			_, err := cl.EnsureTopic(ctx, "orders", topic, client.TopicConfig{Expiry: longExpiry})
			must(t, err)
			send(t, cl, topic, 0, fmt.Sprint("before backup ", i))
		}
		runCommand(t, c, "backup", "create", location)
		text, err := contents(ctx, cl)
		must(t, err)
		writeFile(t, filepath.Join(files, contentsFile), []byte(text))
		must(t, cl.DeleteTopic(ctx, "orders", own))
	}
	runCommand(t, c, "backup", "prune", location, "--keep", "2")
	store, err := backup.Open(location)
	must(t, err)
	prune, err := backup.PlanPrune(ctx, &backup.Vault{Store: undeletable{store}}, backup.PruneOptions{Policy: backup.Policy{Keep: 1}})
	must(t, err)
	_, err = prune.Run(ctx)
	if !errors.Is(err, errInterrupted) {
		t.Fatalf("got %v, want %v", err, errInterrupted)
	}
	pack(t, files, filepath.Join(dir, pruneArchive))
}

func TestPrunedLocation(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, dir string) {
		if !hasDelaysAndPrunes(dir) {
			return
		}
		files := unpack(t, filepath.Join(dir, pruneArchive))
		location := filepath.Join(files, pruneDir)
		c := harness.New(t, harness.Options{})
		run := func(command string, args ...string) {
			t.Helper()
			runCommand(t, c, slices.Concat([]string{"backup", command, location}, args)...)
		}
		expectManifests := func(listed, unlisted int) {
			t.Helper()
			got := [2]int{len(backupIDs(t, location, ".json")), len(backupIDs(t, location, ".pruned"))}
			if got != [2]int{listed, unlisted} {
				t.Fatalf("listed and unlisted backups: got %v, want [%d %d]", got, listed, unlisted)
			}
		}
		expectManifests(1, 1)
		run("verify")
		run("restore")
		cl, _ := c.Client(t, 0)
		awaitContents(t, cl, string(readFile(t, filepath.Join(files, contentsFile))))

		send(t, cl, "events", 0, "new message")
		run("create")
		run("prune", "--keep", "2") // finishes the release's prune
		expectManifests(2, 0)
		for _, id := range backupIDs(t, location, ".json") {
			run("verify", id)
		}
	})
}

// backupIDs lists the manifests of a location that have an extension.
func backupIDs(t *testing.T, location, extension string) (ids []string) {
	manifests, err := filepath.Glob(filepath.Join(location, "backups", "*"+extension))
	must(t, err)
	for _, manifest := range manifests {
		ids = append(ids, strings.TrimSuffix(filepath.Base(manifest), extension))
	}
	return ids
}

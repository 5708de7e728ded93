package simulation

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/wire"
)

// maxLateWrite is how long after its failure a request may take effect in the store.
const maxLateWrite = 2 * time.Minute

// tieringRows is the table of the actions and faults that need an object store.
var tieringRows = []row{
	{name: "enable tiering", run: func(s *step) bool { return s.topic.tiering != nil && s.setTiered(true) }},
	{name: "rebuild", run: rebuildFromNow},
	{name: "toggle tiering", weight: 2, run: toggleTiering},
	{name: "cloned cluster", weight: 1, run: cloneCluster, sometimes: []string{"deleted the topics"}},
	{name: "store outage", weight: 3, run: interruptStore},
	{name: "node without store", weight: 3, run: cutNodeFromStore},
	{name: "lost local object", weight: 2, run: loseLocalObject, sometimes: []string{"lost an object"}},
	{name: lostObjectRow, run: loseOffloadedObject, sometimes: []string{objectGivenUp}},
	{name: "flaky store", weight: 3, run: disturbStore},
	{name: "unreadable objects", weight: 3, run: withholdObjects},
	{name: "vanishing uploads", weight: 2, run: loseUploads},
	{name: "blocked checkpoints", weight: 2, run: blockCheckpoints},
}

func isTieringRow(name string) bool {
	return slices.ContainsFunc(tieringRows, func(r row) bool { return r.name == name })
}

// configs returns the settings of a new topic.
func (t *Tiering) configs() map[string]string {
	return map[string]string{
		wire.OptRemoteStorage: fmt.Sprint(!t.Late), wire.OptLocalRetentionMs: fmt.Sprint(t.LocalAge),
		"segment.ms": fmt.Sprint(tieredSegmentAge.Milliseconds()), "remote.log.delete.on.disable": "true",
	}
}

// setTiered returns the command that turns a topic's tiering on or off.
func (t *topic) setTiered(on bool) func(context.Context, *client.Client) error {
	return func(ctx context.Context, c *client.Client) error {
		return c.UpdateTopic(ctx, t.stream, t.name, t.name, wire.Options{}.Set(wire.OptRemoteStorage, wire.StringValue(fmt.Sprint(on))))
	}
}

func (s *step) setTiered(on bool) bool {
	return s.operate(fmt.Sprintf("set %s of %s to %t", wire.OptRemoteStorage, s.topic.name, on), s.topic.setTiered(on)) == nil
}

// toggleTiering turns tiering off for a while. That may delete whatever is uploaded until it is certainly on again.
func toggleTiering(s *step) bool {
	b, name := s.bucket, s.topic.name
	if s.topic.tiering == nil {
		return false
	}
	b.mu.Lock()
	b.disabling[name]++
	for _, u := range b.uploads {
		if u.partition.Topic == name {
			s.history.Trim(u.partition, u.Next)
		}
	}
	b.mu.Unlock()
	disabled := s.setTiered(false)
	if s.last(); s.setTiered(true) && disabled {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.disabling[name]--
	}
	return disabled
}

func interruptStore(s *step) bool {
	hangs := oneIn(s.rng, 2)
	defer s.bucket.addFault(func(f *simstore.Faults) { f.Down, f.Hang = !hangs, hangs })()
	s.last()
	return true
}

func disturbStore(s *step) bool {
	rate, latency := pick(s.rng, 0.1, 0.3), upTo(s.rng, pick(s.rng, 50*time.Millisecond, 1500*time.Millisecond))
	lateBy := upTo(s.rng, pick(s.rng, 10*time.Second, maxLateWrite))
	defer s.bucket.addFault(func(f *simstore.Faults) {
		f.Latency, f.Errors, f.BrokenReads, f.LostReplies, f.LateWrites, f.LateBy = latency, rate/2, rate/2, rate, rate, lateBy
	})()
	s.last()
	return true
}

// withholdObjects loses or corrupts some objects of the step's topic, and later restores them as an operator would.
func withholdObjects(s *step) bool {
	b, contents := s.bucket, map[string][]byte{}
	b.mu.Lock()
	for _, name := range slices.Sorted(maps.Keys(b.uploads)) {
		u, content := b.uploads[name], b.Content(name)
		if u.partition.Topic != s.topic.name || u.withheld || content == nil || oneIn(s.rng, 2) {
			continue
		}
		if u.withheld, contents[name] = true, content; oneIn(s.rng, 2) {
			b.Lose(name)
		} else {
			b.Corrupt(name, s.rng.Int())
		}
	}
	b.mu.Unlock()
	if len(contents) == 0 {
		return false
	}
	if oneIn(s.rng, 2) {
		s.node.kill()() // empties the cache
	}
	s.last()
	b.mu.Lock()
	defer b.mu.Unlock()
	for name, content := range contents {
		b.Restore(name, content)
		b.uploads[name].withheld = false
	}
	return true
}

// loseUploads makes new objects disappear while their segments are still on the disks.
func loseUploads(s *step) bool {
	s.bucket.vanishing.Add(1)
	defer s.bucket.vanishing.Add(-1)
	s.last()
	return true
}

// blockCheckpoints keeps all nodes from writing checkpoints of their partitions.
func blockCheckpoints(s *step) bool {
	for _, n := range s.members() {
		defer n.addDiskFault(func(op vfs.Op) (time.Duration, error) {
			if op.Kind == vfs.OpCreate && strings.HasPrefix(path.Base(op.Name), "state") && path.Base(path.Dir(path.Dir(op.Name))) == "partitions" {
				return 0, syscall.EIO
			}
			return 0, nil
		})()
	}
	s.last()
	return true
}

// cloneCluster takes snapshots of all volumes. Once the cluster has recovered, a staging cluster starts from them in another network,
// with the same object store, and its operator deletes the topics.
func cloneCluster(s *step) bool {
	plan := s.plan
	plan.Mirror = nil
	clone := newWorld(plan, &recorder{coverage: Coverage{}})
	clone.settings, clone.bucket.Store = s.currentSettings(), s.bucket.Store
	for _, n := range s.members() {
		twin := clone.newNode(n.index)
		n.withDisk(func(disk *vfs.Mem) {
			twin.disk, twin.boots, twin.wasClustered = disk.KillClone(), n.boots, n.wasClustered
		})
		twin.disk.SetCapacity(0)
		clone.nodes = append(clone.nodes, twin)
	}
	s.afterRecovery(func() {
		defer clone.processes.Wait()
		defer clone.cancel()
		if s.bucket.cloned.Swap(true) || !sleep(s.ctx, deleteDelay) { // a copy can tell the original only by a newer claim
			return
		}
		for _, n := range clone.nodes {
			n.start()
			defer func() { n.kill() }() // never released: the node stays down
		}
		err := clone.operate("delete the stream", func(ctx context.Context, c *client.Client) error { return c.DeleteStream(ctx, stream) })
		if s.log("clone", "delete the stream: %v", err); err == nil {
			s.saw("deleted the topics")
			sleep(s.ctx, 4*deleteDelay)
		}
	})
	return true
}

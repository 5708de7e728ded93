package simulation

import (
	"bytes"
	"context"
	"time"

	"github.com/whippetmq/whippet/internal/base/group"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/internal/storage/segment"
	"github.com/whippetmq/whippet/test/simulation/model"
)

// logPosition identifies an entry. In an intact group, it also identifies all entries before it.
type logPosition struct {
	group       group.ID
	term, index uint64
}

// checkpoint is the applied state that a node has stored.
type checkpoint struct {
	node  string
	state []byte
}

// compareCheckpoints checks that the replicas of the queue's topic have the same state, which includes the queue's progress, whenever they
// have stored it at the same entry.
func (w *world) compareCheckpoints(ctx context.Context) {
	seen := map[logPosition]checkpoint{}
	for topic := w.topics[0].name; sleep(ctx, time.Second) && w.history.Intact(topic); {
		for _, n := range w.members() {
			for dir, p := range n.replicaDirs() {
				if p.Topic != topic || w.history.HasRecovery(p) { // a recovery rewrites the checkpoint of its copy
					continue
				}
				at, state, err := n.loadCheckpoint(dir)
				switch first, known := seen[at]; {
				case err != nil: // it has none yet, or is being replaced
				case !known:
					seen[at] = checkpoint{n.name, state}
				case !bytes.Equal(first.state, state):
					w.fail(model.EqualState, "%v at index %d: %s has %x, and %s has %x", p, at.index, first.node, first.state, n.name, state)
				case first.node != n.name:
					w.rec.saw(checkpointsCompared)
				}
			}
		}
	}
}

func (n *node) loadCheckpoint(dir string) (at logPosition, state []byte, err error) {
	var body []byte
	at.group = groupOf(dir)
	n.withDisk(func(disk *vfs.Mem) { at.index, body, err = segment.List(disk, dir).LoadCheckpoint(uint64(at.group)) })
	if err == nil {
		at.term, _, state, err = snapshot.DecodeCheckpoint(body, 0)
	}
	return at, state, err
}

package simulation

import (
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"sync"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
	"github.com/whippetmq/whippet/test/simulation/model"
)

// moveStepLine matches what a leader logs about a step of a partition's move.
var moveStepLine = regexp.MustCompile(`step="?(record|add learner|demote)"? (?:node=(\d+) )?.*(stream=\d+ topic=\d+ partition=\d+)`)

// moveSteps is what the nodes have logged about the moves of all partitions.
type moveSteps struct {
	mu          sync.Mutex
	byPartition map[string]moveProgress
}

// moveProgress describes the moves of one partition.
type moveProgress struct {
	began    model.Time // of the latest move
	demoting bool       // it has begun to demote voters
	// demoted has, by node ID, the start of the move that demoted the node's replica. The other copies were verified after that time.
	// It is replaced rather than modified.
	demoted map[uint64]model.Time
}

// note must see each line that a node logs about a step of a move.
func (s *moveSteps) note(logged string, now model.Time) {
	match := moveStepLine.FindStringSubmatch(logged)
	if match == nil {
		return
	}
	step, partition := match[1], match[3]
	node, _ := strconv.ParseUint(match[2], 10, 64) // 0 for a step that concerns no node
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byPartition == nil {
		s.byPartition = map[string]moveProgress{}
	}
	move := s.byPartition[partition]
	demoted := map[uint64]model.Time{}
	maps.Copy(demoted, move.demoted)
	switch step {
	case "record":
		move.began = now
		move.demoting = false
	case "add learner":
		delete(demoted, node)
	case "demote":
		move.demoting = true
		demoted[node] = move.began
	}
	move.demoted = demoted
	s.byPartition[partition] = move
}

func (w *world) moveOf(p model.Partition) moveProgress {
	t := w.topic(p.Topic)
	w.moveSteps.mu.Lock()
	defer w.moveSteps.mu.Unlock()
	return w.moveSteps.byPartition[fmt.Sprintf("stream=%d topic=%d partition=%d", t.streamID, t.id, p.ID)]
}

// verifiedSince returns the start of the move that has demoted the node's replica, or 0 if no verification is known to have preceded that.
func (n *node) verifiedSince(p model.Partition) model.Time {
	var record *nodedir.Membership
	n.withDisk(func(disk *vfs.Mem) { record, _ = nodedir.ReadMembership(disk, dataDir) }) // it may be corrupt
	if record == nil || n.w.currentSettings().version != 0 {                              // older cluster versions verify nothing
		return 0
	}
	return n.w.moveOf(p).demoted[record.Node]
}

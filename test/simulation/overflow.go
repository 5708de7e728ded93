package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/replica/snapshot"
	"github.com/whippetmq/whippet/test/simulation/model"
	"github.com/whippetmq/whippet/wire"
)

const (
	// remedyLimit is how long a remedy may take to free the disks, while no other step interferes.
	remedyLimit = 40 * time.Second
	// keptBytes is how much of the filler a remedy may leave: the active segment, and what its size limit allows.
	keptBytes = 3<<20 + 512<<10
	// resumeBytes, including the ballast, is the manual's 144 MiB on the scale of a simulated disk.
	resumeBytes = 9 << 19
)

// overflow is a step in which a topic fills the disks of some of its nodes.
type overflow struct {
	*step

	dir           string // of the topic
	holders, full []*node
	dead          *node // a holder that the step keeps down, or nil
}

// overflowDisks fills disks while other steps go on. They grow only after one of the manual's remedies has freed them.
func overflowDisks(s *step) bool {
	if s.overflowing.Swap(true) {
		return false
	}
	defer s.overflowing.Store(false)
	o := &overflow{step: s}
	defer func() {
		s.insist("delete the filler", deleteFiller)
		for _, n := range o.full {
			n.withDisk(func(disk *vfs.Mem) { disk.SetCapacity(0) })
		}
	}()
	if !o.fill() {
		return false
	}
	o.free(pick(s.rng, "delete", "purge", "trim", "retention"))
	return true
}

// fill returns when the step has lasted. A step that stays is the outage of one node, and any other may fill all of the topic's disks.
func (o *overflow) fill() bool {
	if o.Stays {
		o.node.outages.Add(1)
		defer o.node.outages.Add(-1)
	}
	if o.operate("place the filler", o.place) != nil || o.operate("write the filler", writeFiller) != nil {
		return false
	}
	sleep(o.ctx, time.Second/2) // for the followers
	several := !o.Stays && oneIn(o.rng, 2)
	for _, n := range o.holders {
		if n == o.node || several && !oneIn(o.rng, 3) {
			o.full = append(o.full, n)
			n.nearlyFillDisk(o.rng)
		}
	}
	sleep(o.ctx, time.Second) // a node measures its disk at least that often
	o.exhaustDisks(pick(o.rng, 100<<10, 1500<<10), 0)
	o.last()
	return true
}

// place creates the filler with a replica on the target.
func (o *overflow) place(ctx context.Context, c *client.Client) error {
	topic, err := ensureFiller(ctx, c, 0)
	if err != nil {
		return err
	}
	stream, err := c.Stream(ctx, fillerName)
	if err != nil {
		return err
	}
	o.dir = fmt.Sprintf("%s/streams/%d/topics/%d", dataDir, stream.ID, topic.ID)
	for ; err == nil; sleep(ctx, 200*time.Millisecond) {
		o.holders, err = o.locate(ctx, c, fillerName)
		switch {
		case errors.Is(err, errTopicMoves):
			err = nil
		case slices.Contains(o.holders, o.node):
			return nil
		case len(o.holders) > 0:
			err = c.MoveReplica(ctx, fillerName, fillerName, 0, o.holders[0].name, o.node.name)
		}
	}
	return err
}

// free applies a remedy. If other faults keep that from working, the operator deletes the topic, which needs only the metadata.
func (o *overflow) free(remedy string) {
	if len(o.full) == 1 && len(o.holders) == 3 && oneIn(o.rng, 2) {
		o.loseHolder(remedy)
	}
	if o.apply(remedy) {
		o.saw(remedy)
		return
	}
	o.insist("delete the filler", deleteFiller)
	if why := o.await(recoveryLimit, o.describeUnfreed); why != "" {
		o.fail(model.DisksAreFreed, "after the deletion, %s", why)
	}
}

// loseHolder kills a node beside the full one, which lags, so that the partition has no quorum. A deletion must work without that node.
// For the other remedies the manual has the operator start or replace it.
func (o *overflow) loseHolder(remedy string) {
	o.dead = pick(o.rng, without(slices.Clone(o.holders), o.node)...)
	defer func() { o.dead = nil }()
	defer o.dead.kill()()
	o.saw("beside a dead node")
	sleep(o.ctx, 3*time.Second)
	if remedy == "delete" {
		o.apply(remedy)
	} else if oneIn(o.rng, 2) && o.history.DamageMetadata(o.dead.name, model.Lost, true) {
		o.dead.wipe()
	}
}

// apply reports whether a remedy has freed the disks. It must, unless another step has interfered.
func (o *overflow) apply(remedy string) bool {
	changes, alone := o.runsAlone()
	accepted := false
	blocked := remedy != "delete" && o.needsUnfinishedCopy() // a remedy that has freed only the live segments must not pass for this
	why := o.await(remedyLimit, func() string {
		if !accepted {
			if err := o.operate(remedy+" on full disks", remedyCommand(remedy)); err != nil {
				sleep(o.ctx, time.Second)
				return err.Error()
			}
		}
		accepted = true
		return o.describeUnfreed()
	})
	if why == "" || o.ctx.Err() != nil {
		return true
	}
	if now, aloneNow := o.runsAlone(); aloneNow && (!alone || now != changes) {
		return o.apply(remedy)
	} else if aloneNow && o.hasIntactQuorum() && (!blocked || !o.needsUnfinishedCopy()) {
		o.fail(model.DisksAreFreed, "%v after the %s began: %s", remedyLimit, remedy, why)
	}
	return false
}

// hasIntactQuorum is false if earlier faults may have left the metadata or the filler in need of another remedy. The model does not
// track the filler, but whatever damages it also damages the coordinators.
func (o *overflow) hasIntactQuorum() bool {
	for _, n := range o.members() {
		if damage := o.history.Damaged(n.name, model.Metadata); damage == model.Corrupt || n.lacksKey() || o.dead != nil && damage != 0 {
			return false
		}
	}
	shrunk := o.dead != nil && o.history.Factor(model.Metadata.Topic) < 3
	return !shrunk && o.history.Intact(model.Coordinators.Topic) &&
		!slices.ContainsFunc(o.holders, func(n *node) bool { return n.gone.Load() })
}

// needsUnfinishedCopy reports whether the filler has no quorum without a replica that has no space to resynchronize. Read errors have
// quarantined that replica, or it lost its disk just before the disks filled up.
func (o *overflow) needsUnfinishedCopy() bool {
	var largest int64
	for _, n := range o.holders {
		n.withDisk(func(disk *vfs.Mem) {
			live, _ := topicSizes(disk, o.dir)
			largest = max(largest, live)
		})
	}
	usable := len(o.holders)
	for _, n := range o.full {
		n.withDisk(func(disk *vfs.Mem) {
			free, _, _ := disk.Free(dataDir)
			live, _ := topicSizes(disk, o.dir)
			if isMostlyQuarantined(disk, o.dir) || largest-live > keptBytes && free < freedBytes {
				usable--
			}
		})
	}
	return usable < len(o.holders) && usable <= len(o.holders)/2
}

// isMostlyQuarantined reports whether a topic's directory holds more than twice as many quarantined bytes as others.
func isMostlyQuarantined(disk *vfs.Mem, dir string) bool {
	live, quarantined := topicSizes(disk, dir)
	return quarantined > 2*live
}

// topicSizes returns the bytes in a topic's directory.
func topicSizes(disk *vfs.Mem, dir string) (live, quarantined int64) {
	for _, file := range listFiles(disk, dir) {
		if strings.Contains(file, "/"+snapshot.QuarantineName+"/") {
			quarantined += sizeOf(disk, file)
		} else {
			live += sizeOf(disk, file)
		}
	}
	return live, quarantined
}

// describeUnfreed names a node that still has the filler's segments, or that has space and still reports a full disk.
func (o *overflow) describeUnfreed() string {
	var spacious []string
	for _, n := range o.full {
		var kept, free int64
		n.withDisk(func(disk *vfs.Mem) {
			unused, _, _ := disk.Free(dataDir)
			kept, free = sizeOf(disk, listFiles(disk, o.dir)...), int64(unused)+sizeOf(disk, dataDir+"/ballast")
		})
		switch {
		case n.gone.Load():
		case kept > keptBytes:
			return fmt.Sprintf("%s has %d bytes of the filler", n.name, kept)
		case free >= resumeBytes: // otherwise other topics have grown
			spacious = append(spacious, n.name)
		}
	}
	if err := o.operate("look for full disks", func(ctx context.Context, c *client.Client) error {
		info, err := c.ClusterInfo(ctx, wire.GetClusterInfo{Health: true})
		if err != nil {
			return err
		}
		for _, f := range info.Health.Findings {
			if slices.Contains(spacious, f.Node) && strings.Contains(f.Problem, "the disk is full") {
				return fmt.Errorf("%s has space, but reports: %s", f.Node, f.Problem)
			}
		}
		return nil
	}); err != nil {
		sleep(o.ctx, time.Second)
		return err.Error()
	}
	return ""
}

func sizeOf(disk *vfs.Mem, files ...string) (bytes int64) {
	for _, file := range files {
		info, _ := disk.Stat(file) // a missing file takes no space
		bytes += info.Size
	}
	return bytes
}

func deleteFiller(ctx context.Context, c *client.Client) error {
	if err := c.DeleteStream(ctx, fillerName); !errors.Is(err, client.ErrNotFound) {
		return err
	}
	return nil
}

// runsAlone reports whether no other step is in progress. That has not changed while changes is the same.
func (s *step) runsAlone() (changes int, alone bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.changes, len(s.active) == 1
}

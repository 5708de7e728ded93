package simulation

import (
	"sync/atomic"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/test/simulation/model"
)

// killTimeout is how long a service manager lets a shutdown wait for a frozen disk, before it kills the process.
const killTimeout = 5 * time.Second

// freeze is the state of a disk whose operations do not return.
type freeze struct {
	cached bool // operations that change nothing are served from memory
	// Operations take no time, so a freeze would always meet the first of a series. It therefore waits for one of a random kind.
	first  vfs.OpKind
	latest model.Time
	begun  atomic.Bool
}

func (f *freeze) blocks(op vfs.Op, now model.Time) bool {
	if op.Kind == f.first || now >= f.latest {
		f.begun.Store(true)
	}
	return f.begun.Load() && (!f.cached || op.Kind.Changes())
}

// freezeDisk blocks the file operations of the node's present and future processes. As the manual says, the operator then replaces the
// disk, unless it recovers.
func freezeDisk(s *step) bool {
	n, f := s.node, &freeze{cached: oneIn(s.rng, 3), latest: s.now() + pick(s.rng, 0, 4*time.Second)}
	f.first = pick(s.rng, vfs.OpWrite, vfs.OpSync, vfs.OpRead, vfs.OpClose, vfs.OpStat, vfs.OpList, vfs.OpRemove, vfs.OpRename)
	if !n.frozen.CompareAndSwap(nil, f) {
		return false
	}
	defer n.frozen.CompareAndSwap(f, nil)
	s.log(n.name, "has a frozen disk (reads are cached: %t), from its next %v or %v", f.cached, f.first, f.latest)
	if s.impairDisk(); oneIn(s.rng, 3) || !s.history.DamageMetadata(n.name, model.Lost, true) {
		s.saw("recovered")
		return true
	}
	s.saw("replaced")
	defer n.kill()()
	n.frozen.Store(nil)
	n.wipe()
	return true
}

// awaitThaw blocks an operation while the node's disk is frozen.
func (p *process) awaitThaw(op vfs.Op) {
	const interval = 100 * time.Millisecond
	for n, stopping := p.node, time.Duration(0); !p.Dead(); time.Sleep(interval) {
		if f := n.frozen.Load(); f == nil || !f.blocks(op, n.w.now()) {
			return
		}
		if !n.held() {
			continue
		}
		if stopping += interval; stopping >= killTimeout {
			n.w.log(n.name, "is killed, because its shutdown waits for the disk")
			n.bury(p)
		}
	}
}

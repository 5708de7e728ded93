package advice

import (
	"log/slog"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
)

const (
	maxNodes = 4
	// copyMachine runs another cluster, which is not monitored.
	copyMachine = maxNodes + 1
)

// machines has what surrounds the nodes, and what an operator can repair.
type machines struct {
	log    fleet.LogText // of all nodes
	disks  [copyMachine + 1]atomic.Pointer[func(vfs.Op) error]
	skews  [copyMachine + 1]atomic.Int64
	memory int64 // of the nodes that start next; 0 = the default
	audit  auditVolume
}

func newMachines(f *fleet.Fleet) *machines {
	m := new(machines)
	f.Log = slog.NewTextHandler(&m.log, nil)
	f.Skew = map[int]func() time.Duration{}
	for node := range m.skews {
		f.Skew[node] = func() time.Duration { return time.Duration(m.skews[node].Load()) }
	}
	f.Configure = func(node int, c *server.Config) {
		c.HTTP.Enabled = true
		c.HTTP.MetricsToken = metricsToken
		f.Fault = func(op vfs.Op) error { return m.diskFault(node, op) }
	}
	withStore := f.Option
	f.Option = func(node int) fleet.Option {
		return func(s *fleet.Setup) {
			withStore(node)(s)
			s.Memory = m.memory
			s.Audit = &m.audit
		}
	}
	return m
}

func (m *machines) diskFault(node int, op vfs.Op) error {
	fault := m.disks[node].Load()
	if fault == nil {
		return nil
	}
	return (*fault)(op)
}

// breakDisk lets a function decide the outcome of each operation.
func (m *machines) breakDisk(node int, fault func(vfs.Op) error) { m.disks[node].Store(&fault) }

func (m *machines) repairDisk(node int) { m.disks[node].Store(nil) }

func (m *machines) setClockError(node int, ahead time.Duration) { m.skews[node].Store(int64(ahead)) }

// auditVolume discards the audit log.
type auditVolume struct{ full atomic.Bool }

func (v *auditVolume) Write(events []byte) (int, error) {
	if v.full.Load() {
		return 0, syscall.ENOSPC
	}
	return len(events), nil
}

func (*auditVolume) Close() error { return nil }

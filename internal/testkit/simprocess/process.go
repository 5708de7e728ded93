// Package simprocess confines a server that runs in a test's process to a simulated host, so that the test can kill it.
package simprocess

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"

	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/simnet"
)

// Process is one run of a server on a host. Once it is dead, nothing that it does reaches the disk or the network. Its goroutines keep
// running until the owner has closed the server. It is safe for concurrent use.
type Process struct {
	Network *simnet.Network
	Host    string

	mu   sync.RWMutex // held while Kill closes the connections, so that the server sees no other effect of the kill before that
	dead bool
}

// Dead reports whether Kill was called.
func (p *Process) Dead() bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return p.dead
}

// Kill is SIGKILL. It returns the disk for the host's next process, which has everything that was written to this one's.
//
// The network goes first: a write that is in progress may fail or miss the new disk, and its client must then get no reply.
func (p *Process) Kill(disk *vfs.Mem) *vfs.Mem {
	p.mu.Lock()
	p.dead = true
	p.Network.CloseAll(p.Host)
	p.mu.Unlock()
	return disk.KillClone()
}

// Dial opens a connection from the host.
func (p *Process) Dial(ctx context.Context, address string) (net.Conn, error) {
	if p.Dead() {
		return nil, syscall.ENETDOWN
	}
	c, err := p.Network.Dialer(p.Host)(ctx, address)
	if err == nil && p.Dead() {
		return nil, errors.Join(syscall.ENETDOWN, c.Close())
	}
	return c, err
}

// Mount returns the process's view of a disk. Unless inject is nil, it runs before each operation, as with [vfs.NewFaulty].
func (p *Process) Mount(disk *vfs.Mem, inject func(vfs.Op) error) vfs.FS {
	return vfs.NewFaulty(smallDisk{disk}, func(op vfs.Op) error {
		switch {
		case p.Dead():
			return syscall.ESHUTDOWN
		case inject != nil:
			return inject(op)
		}
		return nil
	})
}

// smallDisk reports a size of at most 16 MiB, whatever is free. A node's ballast file is a share of that size, and every kill copies it.
type smallDisk struct{ *vfs.Mem }

func (d smallDisk) Free(dir string) (free, total uint64, err error) {
	free, total, err = d.Mem.Free(dir)
	return free, min(total, 16<<20), err
}

package main

import (
	"context"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"
)

// servers are the local processes of one cluster.
type servers struct {
	name      string
	dir       string
	addresses []string // for clients, by node
	command   func(node int) *exec.Cmd
	processes []*process // nil for a node that is down

	// peers, if set, are the addresses that nodes dial, by node. Each node then starts only once all later ones listen.
	peers []string
}

func (s *servers) logFile(node int) string { return filepath.Join(s.dir, fmt.Sprintf("%d.log", node)) }

// launch starts the nodes that are down, and retries ready until it succeeds.
func (s *servers) launch(ctx context.Context, ready func() error) (err error) {
	if s.processes == nil {
		s.processes = make([]*process, len(s.addresses))
	}
	for i, p := range slices.Backward(s.processes) {
		if p != nil {
			continue
		}
		err = s.launchNode(ctx, i)
		if err != nil {
			return err
		}
	}
	if err := retry(ctx, ready); err != nil {
		log, _ := os.ReadFile(s.logFile(0)) // only for the message
		return fmt.Errorf("start: %w\n%s", err, log[max(0, len(log)-2000):])
	}
	return nil
}

func (s *servers) launchNode(ctx context.Context, node int) (err error) {
	s.processes[node], err = launch(s.command(node), s.logFile(node))
	if err != nil || s.peers == nil || node == 0 {
		return err
	}
	return retry(ctx, func() error {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", s.peers[node])
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// stop ends the nodes. A graceful shutdown takes longer, and is needed only for profiles.
func (s *servers) stop(graceful bool) {
	for _, p := range s.processes {
		if p != nil && graceful {
			_ = p.stop() // the measurements are complete
		} else if p != nil {
			p.kill()
		}
	}
	s.processes = nil
}

// diskUse adds up the disk space of the cluster's files, without Whippet's journal, which outlives the topics that use it.
func (s *servers) diskUse() (size int64) {
	_ = filepath.Walk(s.dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && info.Name() != "journal" { // files vanish during the walk
			size += info.Sys().(*syscall.Stat_t).Blocks * 512 // Kafka's indexes are sparse
		}
		return nil
	})
	return size
}

// awaitRemoval waits until the files of deleted topics are gone, so that the disk use is about what it was before they were created.
func (s *servers) awaitRemoval(ctx context.Context, before int64) {
	const slack = 64 << 20
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	if err := retry(ctx, func() error {
		if left := s.diskUse() - before; left > slack {
			return fmt.Errorf("%d MB of deleted topics are still on disk", left/1e6)
		}
		return nil
	}); err != nil {
		fmt.Fprintf(os.Stderr, "warning: %s: %v\n", s.name, err)
	}
}

// checkLeftOvers fails if deleted topics have piled up. Otherwise it returns the disk use.
func (s *servers) checkLeftOvers() (int64, error) {
	used := s.diskUse()
	if used > 1<<30 {
		return 0, fmt.Errorf("%d MB of deleted topics are still on disk", used/1e6)
	}
	return used, nil
}

// cpu returns the CPU time of the running nodes.
func (s *servers) cpu() (total time.Duration) {
	for _, p := range s.processes {
		if p != nil {
			total += p.cpu()
		}
	}
	return total
}

// peakMemory adds up the peak resident set sizes of the nodes, all of which must be running.
func (s *servers) peakMemory() (total int64, err error) {
	for _, p := range s.processes {
		size, err := p.peakMemory()
		if err != nil {
			return 0, err
		}
		total += size
	}
	return total, nil
}

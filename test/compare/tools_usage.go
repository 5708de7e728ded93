package main

import (
	"fmt"
	"os"
	"strings"
	"time"
)

// usage is a reading of the clocks of a measurement.
type usage struct {
	at     time.Time
	server time.Duration // CPU time of the measured cluster's processes
	others time.Duration // of the clients and of the clusters that wait for their turn
	idle   time.Duration // of all cores
	cores  int
}

// cost is CPU time per record, in microseconds. machine includes the kernel's work outside the servers' processes, such as writeback.
type cost struct{ server, machine float64 }

func (g *toolsRun) readUsage(measured *cluster) (u usage, err error) {
	stat, err := os.ReadFile("/proc/stat")
	if err != nil {
		return u, err
	}
	u.at, u.server, u.others = time.Now(), measured.cpu(), ownCPU()+g.java.cpu()+g.kcat.used
	for _, c := range g.clusters {
		if c != measured {
			u.others += c.cpu()
		}
	}
	u.idle, u.cores, err = parseIdleTime(string(stat))
	return u, err
}

// parseIdleTime returns the time in which the cores ran nothing. Linux measures that exactly, whereas it samples their busy time.
func parseIdleTime(stat string) (idle time.Duration, cores int, err error) {
	const tick = 10 * time.Millisecond // USER_HZ
	var busy, waiting, ioWait, stolen time.Duration
	if _, err := fmt.Sscanf(stat, "cpu %d %d %d %d %d %d %d %d", &busy, &busy, &busy, &waiting, &ioWait, &busy, &busy, &stolen); err != nil {
		return 0, 0, fmt.Errorf("parse /proc/stat: %w", err)
	}
	return (waiting + ioWait + stolen) * tick, strings.Count(stat, "\ncpu"), nil
}

func (u usage) since(start usage, records int) cost {
	busy := u.at.Sub(start.at)*time.Duration(u.cores) - (u.idle - start.idle)
	return cost{server: each(u.server-start.server, records), machine: each(busy-(u.others-start.others), records)}
}

package localnode

import (
	"fmt"
	"net"
	"os"
)

// Free ports are looked for below the range from which the kernel takes ports for outgoing connections: a node that is
// down for a while must find its own again.
const freeFrom, freeTo = 10_000, 12_000

// The range starts with one guard port for each cell, and the cells follow. Listening on a guard port reserves its cell against every
// process that looks for ports in this way, even while the nodes that use the cell are down.
const (
	cellSize  = 16
	cells     = (freeTo - freeFrom) / (cellSize + 1)
	firstCell = freeFrom + cells
)

// guards are the listeners that reserve cells.
type guards []net.Listener

func (g *guards) release() {
	for _, l := range *g {
		_ = l.Close() // nothing connects to it
	}
	*g = nil
}

// reserve finds n consecutive free ports and returns the first. They stay reserved until release.
func (g *guards) reserve(n int) (base int, err error) {
	count := (n + cellSize - 1) / cellSize
	starts := cells - count + 1
	for i := range starts {
		cell := (os.Getpid()*7 + i) % starts
		var held guards
		if held.claim(cell, count, n) {
			*g = append(*g, held...)
			return firstCell + cell*cellSize, nil
		}
		held.release()
	}
	return 0, fmt.Errorf("no %d consecutive free ports between %d and %d: choose a base port", n, freeFrom, freeTo)
}

// reclaim reserves the cell for which an earlier reserve returned base, and reports false if it is reserved already.
// Ports that 0.2.0 chose need not begin a cell, and then have no guard.
func (g *guards) reclaim(base int) bool {
	cell := (base - firstCell) / cellSize
	if cell < 0 || cell >= cells || base != firstCell+cell*cellSize {
		return true
	}
	return g.claim(cell, 1, 0)
}

// claim takes the guards of count cells, and reports whether it got all of them and the first n ports of the cells are free.
func (g *guards) claim(cell, count, n int) bool {
	for i := range count {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", freeFrom+cell+i))
		if err != nil {
			return false
		}
		*g = append(*g, l)
	}
	for i := range n {
		if !portFree(firstCell + cell*cellSize + i) {
			return false
		}
	}
	return true
}

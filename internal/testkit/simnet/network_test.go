package simnet

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

const hostA, hostB = "127.0.0.1", "127.0.0.2"

func openPair(n *Network, from, to string) (near, far net.Conn) {
	c := n.connect(from, n.listen(to+":1", nil))
	return c, c.peer
}

func TestConnectionsShareTheRateOfTheirPath(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const size = 1 << 20
		n, began := New(1), time.Now()
		n.Limit(hostA, hostB, Capacity{Rate: size, Window: 32 << 10})
		var wg sync.WaitGroup
		for range 2 {
			near, far := openPair(n, hostA, hostB)
			wg.Go(func() { _, _ = near.Write(make([]byte, size)) })
			wg.Go(func() {
				_, err := io.CopyN(io.Discard, far, size)
				if took := time.Since(began); err != nil || took < 1900*time.Millisecond || took > 2010*time.Millisecond {
					t.Errorf("took %v, want 2s: %v", took, err)
				}
			})
		}
		wg.Wait()
	})
}

func TestFullWindowEndsAWriteEarly(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const window = 64 << 10
		n := New(1)
		near, _ := openPair(n, hostA, hostB)
		n.Limit(hostA, hostB, Capacity{Window: window})
		_ = near.SetWriteDeadline(time.Now().Add(time.Second))
		if written, err := near.Write(make([]byte, 1<<20)); written != window+segmentSize || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("wrote %d bytes: %v", written, err)
		}
	})
}

func TestSmallWindowLimitsTheDelayOfOtherConnections(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const window = 1 << 10
		n := New(1)
		bulk, _ := openPair(n, hostA, hostB)
		near, far := openPair(n, hostA, hostB)
		n.Limit(hostA, hostB, Capacity{Rate: 10 * window, Window: window})
		_ = bulk.SetWriteDeadline(time.Now())
		_, _ = bulk.Write(make([]byte, 1<<20))
		began := time.Now()
		_, _ = near.Write([]byte("a"))
		_, err := far.Read(make([]byte, 1))
		if took := time.Since(began); err != nil || took < 100*time.Millisecond || took > 300*time.Millisecond {
			t.Errorf("a byte behind two windows took %v: %v", took, err)
		}
	})
}

func TestBlockSparesTheConnectionsOfTheOtherHost(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		n := New(1)
		blocked, _ := openPair(n, hostA, hostB)
		n.Block(hostA, hostB, true)
		_, _ = blocked.Write([]byte("a"))
		if _, err := blocked.Read(make([]byte, 1)); err != syscall.ETIMEDOUT {
			t.Errorf("the open connection: %v", err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := n.Dialer(hostA)(ctx, hostB+":1"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("a dial: %v", err)
		}
		near, far := openPair(n, hostB, hostA)
		_, _ = far.Write([]byte("a"))
		if _, err := near.Read(make([]byte, 1)); err != nil {
			t.Errorf("a reply to the other host: %v", err)
		}
	})
}

func TestOneWayCutDropsAcknowledgements(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		n := New(1)
		near, far := openPair(n, hostA, hostB)
		n.Cut(hostB, hostA, true)
		_, _ = near.Write([]byte("a"))
		if _, err := far.Read(make([]byte, 1)); err != nil {
			t.Errorf("the receiver: %v", err)
		}
		if _, err := near.Read(make([]byte, 1)); err != syscall.ETIMEDOUT {
			t.Errorf("the sender: %v", err)
		}
	})
}

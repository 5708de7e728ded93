package simnet

import (
	"io"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

// A writer can be descheduled between choosing a packet's arrival time and delivering it, until the reader has taken the previous packet.
func TestLatePacketWakesTheReader(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		conn, _ := newPair(New(1), "127.0.0.1:0", "127.0.0.2:1")
		_ = conn.SetReadDeadline(time.Now().Add(time.Minute))
		read := make(chan error)
		go func() {
			_, err := io.ReadFull(conn, make([]byte, 2))
			read <- err
		}()
		at := time.Now().Add(Tick)
		conn.deliverAt([]byte("a"), at)
		time.Sleep(2 * Tick)
		synctest.Wait()
		conn.deliverAt([]byte("b"), at)
		if err := <-read; err != nil {
			t.Error(err)
		}
	})
}

func TestCutBreaksBothEndsThatWrite(t *testing.T) {
	for name, later := range map[string]time.Duration{"at once": 0, "after the other end has broken": 2 * userTimeout} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				near, far := newPair(New(1), "127.0.0.1:0", "127.0.0.2:1")
				near.setFaults(true, false)
				far.setFaults(true, false)
				_, _ = near.Write([]byte("a"))
				time.Sleep(later)
				_, _ = far.Write([]byte("b"))
				for _, end := range []*Conn{near, far} {
					_ = end.SetReadDeadline(time.Now().Add(userTimeout + Tick))
					if _, err := end.Read(make([]byte, 1)); err != syscall.ETIMEDOUT {
						t.Errorf("%v: %v", end.local, err)
					}
				}
			})
		})
	}
}

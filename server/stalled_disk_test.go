package server_test

import (
	"context"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/vfs"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
)

// hangingDisk holds every flush up from hang until release.
type hangingDisk struct {
	vfs.FS
	hung    atomic.Bool
	holding atomic.Bool // a flush is waiting
	release func()
}

func newHangingDisk() *hangingDisk {
	released := make(chan struct{})
	d := &hangingDisk{release: sync.OnceFunc(func() { close(released) })}
	d.FS = vfs.NewFaulty(fleet.ModestDisk{FS: vfs.OS()}, func(op vfs.Op) error {
		if d.hung.Load() && (op.Kind == vfs.OpSync || op.Kind == vfs.OpSyncVolume) {
			d.holding.Store(true)
			<-released
		}
		return nil
	})
	return d
}

// hang stalls the disk, causes a flush with a login, and returns once that flush is waiting.
func (d *hangingDisk) hang(t *testing.T, s *fleet.Node) {
	d.hung.Store(true)
	var login sync.WaitGroup
	login.Go(func() {
		if c, err := client.Connect(context.Background(), "iggy://iggy:iggy@"+s.Bound().TCP); err == nil {
			_ = c.Close()
		}
	})
	t.Cleanup(func() {
		d.release()
		login.Wait()
	})
	fleet.Eventually(t, d.holding.Load)
}

func TestProbesFailWhileFlushHangs(t *testing.T) {
	t.Parallel()
	disk := newHangingDisk()
	s := fleet.Start(t, nil, fleet.WithFS(disk), withHTTP(t), func(o *fleet.Setup) { o.StallLimit = 50 * time.Millisecond })
	all := func(status int) func() bool {
		return func() bool {
			return probe(t, s, "/healthz") == status && probe(t, s, "/servingz") == status && probe(t, s, "/readyz") == status
		}
	}
	disk.hang(t, s)
	fleet.Eventually(t, all(503))
	disk.release()
	fleet.Eventually(t, all(200))
}

// lineCounter counts the log lines that contain a text.
type lineCounter struct {
	text  string
	count atomic.Int64
}

func (c *lineCounter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), c.text) {
		c.count.Add(1)
	}
	return len(line), nil
}

func TestWatchdogStarvesWhileFlushHangs(t *testing.T) {
	name := filepath.Join(t.TempDir(), "n")
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	// The socket keeps the order, so a marker is reported after all that was sent before it.
	var fed atomic.Int64
	markers := make(chan int64)
	var reader sync.WaitGroup
	reader.Go(func() {
		for b := make([]byte, 100); ; {
			n, err := socket.Read(b)
			switch state := string(b[:max(n, 0)]); {
			case err != nil:
				return
			case state == "WATCHDOG=1":
				fed.Add(1)
			case state == "marker":
				markers <- fed.Load()
			}
		}
	})
	t.Cleanup(func() {
		_ = socket.Close()
		reader.Wait()
	})
	fedSoFar := func() int64 {
		server.Notify("marker")
		return <-markers
	}
	t.Setenv("NOTIFY_SOCKET", name)
	t.Setenv("WATCHDOG_USEC", "20000")
	disk, skipped := newHangingDisk(), &lineCounter{text: "not notifying the systemd watchdog"}
	s := fleet.Start(t, nil, fleet.WithFS(disk), fleet.WithLogger(slog.New(slog.NewTextHandler(skipped, nil))))
	awaitSkips := func() {
		want := skipped.count.Load() + 3
		fleet.Eventually(t, func() bool { return skipped.count.Load() >= want })
	}
	disk.hang(t, s)
	awaitSkips()
	before := fedSoFar()
	awaitSkips()
	if got := fedSoFar(); got != before {
		t.Errorf("fed %d times while a flush hung", got-before)
	}
	disk.release()
	fleet.Eventually(t, func() bool { return fed.Load() > before })
}

package server_test

import (
	"net"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
)

// TestNotify is what systemd hears of a node: that it is ready, that it lives, and that it stops.
func TestNotify(t *testing.T) {
	name := filepath.Join(t.TempDir(), "notify")
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: name, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()
	t.Setenv("NOTIFY_SOCKET", name)
	t.Setenv("WATCHDOG_USEC", "2000")
	s := fleet.Start(t, nil)
	var told []string
	hear := func(state string) {
		t.Helper()
		for !slices.Contains(told, state) {
			_ = socket.SetReadDeadline(time.Now().Add(10 * time.Second))
			b := make([]byte, 100)
			n, err := socket.Read(b)
			if err != nil {
				t.Fatalf("%s did not come, only %q: %v", state, told, err)
			}
			told = append(told, string(b[:n]))
		}
	}
	hear("WATCHDOG=1")
	if told[0] != "READY=1" {
		t.Errorf("told %q", told)
	}
	told = nil
	hear("WATCHDOG=1") // again
	fleet.Stop(t, s)
	hear("STOPPING=1")
}

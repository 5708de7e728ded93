// Package testport reserves loopback ports for tests.
package testport

import (
	"net"
	"runtime"
	"testing"
	"time"
)

// Reserve returns a loopback address where nothing listens, and whose port the kernel gives to no other socket until the test ends.
// Otherwise a parallel test could be given the port before a server listens there, or while it restarts.
//
// A connection that was accepted on the port keeps it in use, and SO_REUSEADDR still lets a server listen there. On Windows, where Go's
// listeners do not set that option, the port is free but not reserved.
func Reserve(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatalf("reserve a port: %v", err)
	}
	defer AwaitClosed(l.Addr().String())
	defer l.Close()
	hold := func(c net.Conn, err error) {
		if err != nil {
			t.Fatalf("reserve %s: %v", l.Addr(), err)
		}
		t.Cleanup(func() { _ = c.Close() })
	}
	if runtime.GOOS != "windows" {
		hold(net.Dial("tcp", l.Addr().String()))
		hold(l.Accept())
	}
	return l.Addr().String()
}

// AwaitClosed waits until a listener that this process has closed is gone. A child process that another goroutine is starting keeps a copy
// of it until the exec. After five seconds it gives up, and leaves the error to the next attempt to listen.
func AwaitClosed(address string) {
	dialer := net.Dialer{Deadline: time.Now().Add(5 * time.Second)}
	for {
		c, err := dialer.Dial("tcp", address)
		if err != nil {
			return
		}
		_ = c.Close()
		time.Sleep(10 * time.Millisecond)
	}
}

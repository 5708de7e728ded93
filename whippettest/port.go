package whippettest

import (
	"net"
	"runtime"
	"testing"
)

// reservePort replaces the address "127.0.0.1:0" by a free port, which the kernel gives to no other socket until the test ends. Otherwise
// a parallel test could be given the port while its node restarts.
//
// A connection that was accepted on the port keeps it in use, and SO_REUSEADDR still lets the node listen there.
func reservePort(t testing.TB, address *string) {
	t.Helper()
	if *address != "127.0.0.1:0" || runtime.GOOS == "windows" { // where Go's listeners do not set SO_REUSEADDR
		return
	}
	l, err := net.Listen("tcp", *address)
	if err != nil {
		t.Fatalf("whippettest: %v", err)
	}
	defer l.Close() //nolint:errcheck // nothing was written
	hold := func(c net.Conn, err error) {
		if err != nil {
			t.Fatalf("whippettest: reserve %s: %v", l.Addr(), err)
		}
		t.Cleanup(func() { _ = c.Close() })
	}
	*address = l.Addr().String()
	hold(net.Dial("tcp", *address))
	hold(l.Accept())
}

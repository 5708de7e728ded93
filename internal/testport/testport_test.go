package testport

import (
	"net"
	"testing"
)

func TestReservedAddressRefusesConnectionsAndAllowsRestarts(t *testing.T) {
	address := Reserve(t)
	if c, err := net.Dial("tcp", address); err == nil {
		_ = c.Close()
		t.Fatalf("something listens on %s", address)
	}
	for range 2 {
		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		_ = l.Close()
	}
}

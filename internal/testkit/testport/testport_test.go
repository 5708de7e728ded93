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

func TestAwaitClosedOutlastsACopyOfTheListener(t *testing.T) {
	address := Reserve(t)
	inherited, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		defer inherited.Close()
		for range 3 {
			if c, err := inherited.Accept(); err == nil {
				_ = c.Close()
			}
		}
	}()
	AwaitClosed(address)
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	_ = l.Close()
}

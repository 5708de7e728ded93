package connect

import (
	"context"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
)

// TestPatienceOver: a dial that fails while the command is interrupted is not tried again, whatever it failed of.
func TestPatienceOver(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var said strings.Builder
	p := &patience{ctx: ctx, w: &said}
	p.OnLinkDial("127.0.0.1:1", "coordinator", 0, &client.LinkError{Op: "dial", Err: syscall.ECONNREFUSED})
	if said.Len() != 0 {
		t.Errorf("it said %q", said.String())
	}
}

// TestPatienceOfSeveral: one node of a cluster that is down is no news while the others have not been asked.
func TestPatienceOfSeveral(t *testing.T) {
	var said strings.Builder
	p := &patience{ctx: t.Context(), w: &said, all: 2}
	for range 2 {
		p.OnLinkDial("one:1", "coordinator", 0, &client.LinkError{Op: "dial", Err: syscall.ECONNREFUSED})
	}
	if said.Len() != 0 {
		t.Errorf("it said %q", said.String())
	}
	p.OnLinkDial("two:1", "coordinator", 0, &client.LinkError{Op: "dial", Err: syscall.ECONNREFUSED})
	if !strings.HasPrefix(said.String(), "Cannot connect to one:1, two:1 (") {
		t.Errorf("it said %q", said.String())
	}
}

// TestPatience: whoever dials the port of something else, which ends the connection without an answer, is told
// that the command tries again.
func TestPatience(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	go func() {
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			_, _ = nc.Read(make([]byte, 1<<10))
			_ = nc.Close()
		}
	}()
	var said strings.Builder
	c, err := client.New(client.Options{
		Addresses: []string{ln.Addr().String()}, Username: "a", Password: "b",
		Reconnect: client.Reconnect{Retries: 1, Interval: time.Millisecond}, Hooks: []client.Hook{&patience{ctx: t.Context(), w: &said}},
	})
	if err != nil {
		t.Fatal(err)
	}
	err = c.Connect(context.Background())
	_ = c.Close()
	if err == nil || strings.Count(said.String(), "retrying") != 1 {
		t.Errorf("it said %q, and then %v", said.String(), err)
	}
}

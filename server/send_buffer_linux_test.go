package server

import (
	"net"
	"testing"
	"time"
)

func TestStalledClientHoldsLittleSocketMemory(t *testing.T) {
	t.Parallel()
	s := &Server{processMemory: 512 << 20}
	ln, err := s.listenForClients("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	stalled, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer stalled.Close()
	conn, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetWriteDeadline(time.Now().Add(200 * time.Millisecond)) // a shorter time only lets it write less
	written, _ := conn.Write(make([]byte, 16<<20))
	if written > 1<<20 {
		t.Errorf("the kernel has taken %d bytes for a client that reads nothing", written)
	}
}

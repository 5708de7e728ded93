package socket

import (
	"crypto/tls"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testwait"
)

func TestPeerClosedBehindUnreadBytes(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	client, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	_, unwritten := client.Write([]byte("request"))
	server, err := ln.Accept()
	if err = errors.Join(unwritten, err); err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	testwait.For(t, "the unread bytes", func() bool { return Unread(tls.Server(NewGatherer(server), nil)) == len("request") })
	if PeerClosed(server) {
		t.Error("an open connection is reported as closed")
	}
	_ = client.Close()
	testwait.For(t, "the close", func() bool { return PeerClosed(tls.Server(server, nil)) })
}

func TestTryWriteNeitherWaitsNorFails(t *testing.T) {
	near, _ := connect(t)
	w, chunk := NewWriter(near), make([]byte, 4<<10)
	if err := near.SetWriteDeadline(time.Unix(1, 0)); err != nil {
		t.Fatal(err)
	}
	if rest := w.TryWrite(net.Buffers{chunk}); len(rest) > 0 {
		t.Fatal("an idle socket has not taken 4 KiB after an earlier write's deadline")
	}
	for len(w.TryWrite(net.Buffers{chunk})) == 0 { // until the socket is full
	}
	if err := near.Close(); err != nil {
		t.Fatal(err)
	}
	if rest := w.TryWrite(net.Buffers{chunk}); len(rest) != 1 || len(rest[0]) != len(chunk) {
		t.Error("a closed socket has taken bytes")
	}
}

package socket

import (
	"crypto/tls"
	"errors"
	"net"
	"testing"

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

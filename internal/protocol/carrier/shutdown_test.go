package carrier

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/coder/websocket"
)

// interrupt does what a node that shuts down does to a reader: a deadline that has passed, then one for the client's last request.
func interrupt(t *testing.T, nc net.Conn) {
	t.Helper()
	read := make(chan error, 1)
	go func() {
		_, err := nc.Read(make([]byte, 1))
		read <- err
	}()
	if err := nc.SetReadDeadline(time.Now()); err != nil {
		t.Fatal(err)
	}
	var timeout net.Error
	if err := <-read; !errors.As(err, &timeout) || !timeout.Timeout() {
		t.Fatalf("read after the deadline: %v", err)
	}
	if err := nc.SetReadDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
}

// Over QUIC the notice of a shutdown can only be the reply to a request, so the node has to read one more.
func TestQUICReadsAgainAfterADeadline(t *testing.T) {
	t.Parallel()
	ln := listenQUIC(t)
	client, err := DialQUIC(t.Context(), ln.Addr().String(), &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = client.Close() }()
	served, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = served.Close() }()
	client.(*quicDialled).Join()
	for _, state := range []string{"without a stream", "with a stream"} {
		interrupt(t, served)
		want := frame(1, 100)
		if _, err := client.Write(want); err != nil {
			t.Fatal(err)
		}
		got := make([]byte, len(want))
		if _, err := io.ReadFull(served, got); err != nil || !bytes.Equal(got, want) {
			t.Fatalf("%s: %v", state, err)
		}
	}
	if err := served.SetReadDeadline(time.Now().Add(time.Millisecond)); err != nil {
		t.Fatal(err)
	}
	if _, err := served.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("read until a deadline in the future: %v", err)
	}
}

// dialUpgraded returns both ends of a WebSocket.
func dialUpgraded(t *testing.T) (client *websocket.Conn, served net.Conn) {
	t.Helper()
	ln := listenWebSocket(t)
	accepted := make(chan net.Conn, 1)
	go func() {
		defer close(accepted)
		if nc, err := ln.Accept(); err == nil && nc.(*webSocketServed).Handshake() == nil {
			accepted <- nc
		}
	}()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	client, _, err := websocket.Dial(ctx, "ws://"+ln.Addr().String(), nil)
	if err != nil {
		t.Fatal(err)
	}
	served = <-accepted
	t.Cleanup(func() { _, _ = client.CloseNow(), served.Close() })
	return client, served
}

// A client reads the notice of a shutdown only after it has written its request. That write must not fail, however large it is.
func TestWebSocketTakesTheLastRequestAfterADeadline(t *testing.T) {
	t.Parallel()
	client, served := dialUpgraded(t)
	interrupt(t, served)
	notice := frame(1, 0)
	if _, err := served.Write(notice); err != nil {
		t.Fatal(err)
	}
	go func() {
		_, _ = io.Copy(io.Discard, served)
		_ = served.Close()
	}()
	if err := client.Write(t.Context(), websocket.MessageBinary, frame(2, 16<<20)); err != nil {
		t.Fatal(err)
	}
	if _, got, err := client.Read(t.Context()); err != nil || !bytes.Equal(got, notice) {
		t.Errorf("read %d bytes: %v", len(got), err)
	}
}

func TestTextMessageIsClosedAsUnsupported(t *testing.T) {
	t.Parallel()
	client, served := dialUpgraded(t)
	if err := client.Write(t.Context(), websocket.MessageText, []byte("hello")); err != nil {
		t.Fatal(err)
	}
	if _, err := served.Read(make([]byte, 1)); err == nil {
		t.Fatal("a text message was read")
	}
	served.(*webSocketServed).Leave()
	if _, _, err := client.Read(t.Context()); websocket.CloseStatus(err) != websocket.StatusUnsupportedData {
		t.Errorf("the client is told: %v", err)
	}
}

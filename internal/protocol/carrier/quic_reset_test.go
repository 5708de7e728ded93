package carrier

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"runtime"
	"testing"

	"github.com/quic-go/quic-go"
)

// A node that died without closing its connections and restarted with the same key resets them at their next request.
func TestStatelessResetAfterRestart(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("sockets cannot be duplicated")
	}
	before, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	// The duplicate keeps the port bound, so that the client gets no ICMP error, as behind a firewall.
	port, err := before.File()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = port.Close() }()
	listen := func(socket net.PacketConn) net.Listener {
		ln, err := ListenQUIC(socket, QUICConfig{
			TLS: certificate(t), MaxStreams: 1, ConnectionWindow: 1 << 20, StreamWindow: 1 << 20, Handshake: patience, ResetKey: &ResetKey{1, 2, 3},
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			_ = ln.Close()
			_ = socket.Close()
		})
		return ln
	}
	ended := echo(t, listen(before))
	c, err := DialQUIC(t.Context(), before.LocalAddr().String(), &tls.Config{InsecureSkipVerify: true})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	roundTrip := func() error {
		request := frame(1, 0)
		if _, err := c.Write(request); err != nil {
			return err
		}
		_, err := io.ReadFull(c, request)
		return err
	}
	if err := roundTrip(); err != nil {
		t.Fatal(err)
	}
	_ = before.Close()
	<-ended
	after, err := net.FilePacketConn(port)
	if err != nil {
		t.Fatal(err)
	}
	listen(after)
	if err := roundTrip(); !errors.As(err, new(*quic.StatelessResetError)) {
		t.Fatalf("got %v, want a stateless reset", err)
	}
}

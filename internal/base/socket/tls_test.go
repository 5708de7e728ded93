package socket

import (
	"bytes"
	"crypto/tls"
	"crypto/x509/pkix"
	"errors"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testca"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func certificate(t *testing.T) *tls.Config {
	return &tls.Config{Certificates: []tls.Certificate{testca.New(t, "ca").Issue(pkix.Name{}).Certificate}}
}

type counted struct {
	net.Conn
	writes, bytes int
}

func (c *counted) Write(p []byte) (int, error) {
	c.writes++
	c.bytes += len(p)
	return c.Conn.Write(p)
}

// A megabyte over TLS takes a few writes, and nothing stays behind.
func TestGather(t *testing.T) {
	here, there := net.Pipe()
	below := &counted{Conn: there}
	g := NewGatherer(below)
	server := tls.Server(g, certificate(t))
	want := bytes.Repeat([]byte("whippet"), 150_000)
	done := make(chan error, 1)
	go func() {
		err := server.Handshake()
		below.writes = 0
		for _, part := range [][]byte{want[:1], want[1:100], want[100:]} {
			g.Cork()
			_, werr := server.Write(part)
			err = errors.Join(err, werr, g.Flush())
		}
		done <- err
	}()
	client := tls.Client(here, &tls.Config{InsecureSkipVerify: true})
	got := make([]byte, len(want))
	if _, err := io.ReadFull(client, got); err != nil || !bytes.Equal(got, want) {
		t.Errorf("arrived wrong: %v", err)
	}
	if err := <-done; err != nil || below.writes > 7 {
		t.Errorf("%d writes, %v", below.writes, err)
	}
	_ = here.Close()
	_ = there.Close()
}

// securePipe returns a server's end, and a function that checks what its client reads next.
func securePipe(t *testing.T) (server *tls.Conn, below *counted, expect func([]byte)) {
	here, there := net.Pipe()
	t.Cleanup(func() { _ = here.Close() })
	config := certificate(t)
	config.DynamicRecordSizingDisabled, below = true, &counted{Conn: there}
	client := tls.Client(here, &tls.Config{InsecureSkipVerify: true})
	return tls.Server(NewGatherer(below), config), below, func(want []byte) {
		got := make([]byte, len(want))
		if _, err := io.ReadFull(client, got); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%d bytes arrived wrong: %v", len(want), err)
		}
	}
}

func TestBuffersShareTLSRecordsAndOneWrite(t *testing.T) {
	virtualtime.Prefer(t, func(t *testing.T) {
		const recordOverhead = 22 // RFC 8446: the header, the content type and the tag
		server, below, expect := securePipe(t)
		for i, sizes := range [][]int{{50_000}, {1}, {80, 9000, 3}, {0, 16384, 0}, {16384, 1}, {60, 16000, 40, 100_000, 0, 3}} {
			var buffers net.Buffers
			for j, size := range sizes {
				buffers = append(buffers, bytes.Repeat([]byte{byte(j), 7, 9}, size)[:size])
			}
			want, read := slices.Concat(buffers...), make(chan struct{})
			go func() {
				defer close(read)
				expect(want)
			}()
			below.writes, below.bytes = 0, 0
			if n, err := NewWriter(server).Write(&buffers); err != nil || int(n) != len(want) || len(buffers) > 0 {
				t.Fatalf("%v: wrote %d bytes, and left %d buffers: %v", sizes, n, len(buffers), err)
			}
			<-read
			used := (below.bytes - len(want)) / recordOverhead
			if i > 0 && (below.writes != 1 || used != (len(want)+RecordSize-1)/RecordSize) { // the first includes the handshake
				t.Errorf("%v took %d writes and %d records", sizes, below.writes, used)
			}
		}
	})
}

func TestCloseInterruptsAGatheredWrite(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		server, _, expect := securePipe(t)
		ended := make(chan error)
		go func() {
			_, err := NewWriter(server).Write(&net.Buffers{make([]byte, 100_000)})
			ended <- err
		}()
		expect([]byte{0})
		start := time.Now()
		_ = server.Close()
		if err := <-ended; err == nil || time.Since(start) > 0 {
			t.Errorf("the write ended after %v with %v", time.Since(start), err)
		}
	})
}

package socket

import (
	"crypto/tls"
	"errors"
	"io"
	"os"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/testwait"
)

func TestReadAheadMemoryIsBoundedAndReturned(t *testing.T) {
	var pool ReadAheadPool
	var readers []*Reader
	for i := range maxReadAheads + 1 {
		near, far := connect(t)
		_, _ = near.Write([]byte("abc"))
		r, want := NewReader(far), 2
		if r.ReadAhead(&pool); i == maxReadAheads {
			want = 0
		}
		if n, err := r.Read(make([]byte, 1)); n != 1 || err != nil || r.Buffered() != want {
			t.Fatalf("reader %d: %d bytes and %d ahead: %v", i, n, r.Buffered(), err)
		}
		readers = append(readers, r)
	}
	for i, r := range readers {
		rest := make([]byte, 10)
		if r.ReadAhead(nil); i%2 == 1 {
			r.Release()
		} else if n, err := r.Read(rest); string(rest[:n]) != "bc" {
			t.Errorf("reader %d: %q, %v", i, rest[:n], err)
		}
	}
	_, silent := connect(t)
	r := NewReader(silent)
	r.ReadAhead(&pool)
	_ = silent.SetReadDeadline(time.Now().Add(time.Millisecond))
	if _, err := r.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) || pool.lent.Load() != 0 {
		t.Errorf("%d buffers are still lent: %v", pool.lent.Load(), err)
	}
}

func TestReadAheadBelowTLS(t *testing.T) {
	const size = 20_000
	near, far := connect(t)
	client, server := tls.Client(near, &tls.Config{InsecureSkipVerify: true}), tls.Server(NewGatherer(far), certificate(t))
	shaken := make(chan error, 1)
	go func() { shaken <- client.Handshake() }()
	if err := errors.Join(server.Handshake(), <-shaken); err != nil {
		t.Fatal(err)
	}
	_, _ = client.Write(make([]byte, size))
	testwait.For(t, "the records", func() bool { return Unread(server) > size })
	r := NewReader(server)
	r.ReadAhead(new(ReadAheadPool))
	if _, err := r.Read(make([]byte, 1)); err != nil || r.Buffered() == 0 {
		t.Fatalf("nothing was read ahead: %v", err)
	}
	if _, err := io.ReadFull(r, make([]byte, size-1)); err != nil || r.Buffered() != 0 {
		t.Errorf("%d bytes are left: %v", r.Buffered(), err)
	}
}

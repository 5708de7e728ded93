package cli

import (
	"bytes"
	"io"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/whippetmq/whippet/whippettest"
)

// interceptRequests proxies connections to upstream, and calls before with the bytes that it is about to forward there.
func interceptRequests(t *testing.T, upstream string, before func([]byte)) (address string) {
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(func() { _ = l.Close(); running.Wait() })
	running.Go(func() {
		for {
			down, err := l.Accept()
			if err != nil {
				return
			}
			up, err := new(net.Dialer).DialContext(t.Context(), "tcp", upstream)
			if err != nil {
				_ = down.Close()
				return
			}
			running.Go(func() { _, _ = io.Copy(down, up); _ = down.Close() })
			running.Go(func() { _, _ = io.Copy(up, io.TeeReader(down, observer(before))); _ = up.Close() })
		}
	})
	return l.Addr().String()
}

type observer func([]byte)

func (o observer) Write(p []byte) (int, error) { o(p); return len(p), nil }

// A node answers the requests of a connection in order, so a topic with an unreachable partition blocks its connection.
func TestLagOfATopicDoesNotWaitForAnother(t *testing.T) {
	t.Parallel()
	s := whippettest.Start(t)
	mustRun(t, s.ConnectionString(), "stream create s", "topic create s blocked 1", "topic create s healthy 1",
		"consumer-group create s healthy billing")
	const requestsPerTopic = 4 // see groupcmd.listedReaders
	healthy := make(chan struct{}, 64)
	awaitHealthy := sync.OnceFunc(func() {
		for range requestsPerTopic {
			select {
			case <-healthy:
			case <-t.Context().Done():
			}
		}
	})
	proxy := interceptRequests(t, s.Addr(), func(request []byte) {
		if bytes.Contains(request, []byte("blocked")) {
			awaitHealthy()
		} else if bytes.Contains(request, []byte("healthy")) {
			healthy <- struct{}{}
		}
	})
	got := mustRun(t, strings.Replace(s.ConnectionString(), s.Addr(), proxy, 1), "consumer lag -l list")
	if !strings.HasPrefix(got, "s|healthy|group|billing|") {
		t.Errorf("got %s", got)
	}
}

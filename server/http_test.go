package server_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// Somebody else has the port: that matters when it was asked for.
func TestPortOfHTTPInUse(t *testing.T) {
	if ln, err := net.Listen("tcp", server.DefaultConfig().HTTP.Address); err == nil { // else it is in use already
		defer func() { _ = ln.Close() }()
	}
	var log fleet.LogText
	s := fleet.Start(t, func(c *server.Config) { c.HTTP.Enabled = true }, fleet.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	fleet.Login(t, s)
	if s.HTTPAddr() != nil || !strings.Contains(log.String(), "HTTP is disabled") {
		t.Errorf("%v\n%s", s.HTTPAddr(), &log)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	_, err = fleet.TryStart(t, func(c *server.Config) { c.HTTP.Enabled, c.HTTP.Address = true, ln.Addr().String() })
	if err == nil || !strings.Contains(err.Error(), "http.address: ") {
		t.Errorf("%v", err)
	}
}

// A token of one node is good on all, what one is told the others know, and every node takes writes and sends.
func TestHTTPOnEveryNode(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const count = 3
		n := fleet.StartNodes(f, func(c *server.Config) {
			c.HTTP.Enabled = true
			for i := range c.Cluster.Nodes {
				c.Cluster.Nodes[i].Ports.HTTP = 3000
			}
		})

		dial := func(ctx context.Context, _, address string) (net.Conn, error) { return f.Dialer()(ctx, address) }
		client := http.Client{Transport: &http.Transport{DialContext: dial},
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
		defer client.CloseIdleConnections()
		token := ""
		do := func(node, want int, method, path, body string) (string, http.Header) {
			t.Helper()
			r, _ := http.NewRequestWithContext(t.Context(), method, "http://"+n.S[node].HTTPAddr().String()+path, strings.NewReader(body))
			r.Header.Set("Content-Type", "application/json")
			r.Header.Set("Authorization", "Bearer "+token)
			resp, err := client.Do(r)
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = resp.Body.Close() }()
			b, _ := io.ReadAll(resp.Body)
			if resp.StatusCode != want {
				t.Fatalf("node %d: %s %s: %d %s, want %d", node, method, path, resp.StatusCode, b, want)
			}
			return string(b), resp.Header
		}
		signedIn, _ := do(0, 200, "POST", "/users/login", `{"username":"iggy","password":"iggy"}`)
		_, token, _ = strings.Cut(signedIn, `"token":"`)
		token, _, _ = strings.Cut(token, `"`)
		do(0, 200, "POST", "/streams", `{"name":"s"}`)
		for i := range count {
			do(i, 200, "POST", "/streams/s/topics",
				fmt.Sprintf(`{"name":"t%d","partitions_count":3,"compression_algorithm":"none","message_expiry":0,"max_topic_size":0}`, i))
			client.CloseIdleConnections()
			do(i, 200, "GET", fmt.Sprintf("/streams/s/topics/t%d", i), "")
		}
		n.Settled(wire.Name("s"), wire.Name("t0"))
		for i := range count {
			for p, key := range []string{"AAAAAA==", "AQAAAA==", "AgAAAA=="} {
				got, _ := do(i, 201, "POST", "/streams/s/topics/t0/messages",
					`{"partitioning":{"kind":"partition_id","value":"`+key+`"},"messages":[{"payload":"eA=="}]}`)
				if want := fmt.Sprintf(`{"confirmations":[{"stream_id":0,"topic_id":0,"partition_id":%d,"base_offset":%d}]}`, p, i); got != want {
					t.Errorf("%s, want %s", got, want)
				}
				do(i, 204, "PUT", "/streams/s/topics/t0/consumer-offsets", fmt.Sprintf(`{"consumer_id":"c","partition_id":%d,"offset":%d}`, p, i))
			}
		}
		leader := int(n.S[0].Metadata.Status().Leader) - 1
		for i := range count {
			for p := range 3 {
				got, _ := do(i, 200, "GET", fmt.Sprintf("/streams/s/topics/t0/messages?consumer_id=1&partition_id=%d", p), "")
				if !strings.Contains(got, `"count":3,`) {
					t.Errorf("node %d, partition %d: %s", i, p, got)
				}
			}
			const newest = "/streams?consistency=linearizable"
			if i == leader {
				do(i, 200, "GET", newest, "")
			} else if _, h := do(i, 307, "GET", newest, ""); h.Get("Location") != "http://"+n.S[leader].HTTPAddr().String()+newest {
				t.Errorf("sent to %s", h.Get("Location"))
			}
		}
	})
}

func TestHTTPConnectionWithoutRequestIsClosed(t *testing.T) {
	t.Parallel()
	fleet.InVirtualTime(t, func(t *testing.T, f *fleet.Fleet) {
		const grace = 300 * time.Millisecond
		s := f.StartStandalone(func(c *server.Config) { c.HTTP.Enabled, c.Bus.HandshakeGrace = true, grace })
		used := fleet.DialAt(t, s.HTTPAddr())
		ping := func() {
			t.Helper()
			used.Write([]byte("GET /ping HTTP/1.1\r\nHost: x\r\n\r\n"))
			reply := make([]byte, 4096)
			if n, err := used.Conn.Read(reply); !strings.HasPrefix(string(reply[:n]), "HTTP/1.1 200") {
				t.Fatalf("%q, %v", reply[:n], err)
			}
		}
		ping()
		silent, http2 := fleet.DialAt(t, s.HTTPAddr()), fleet.DialAt(t, s.HTTPAddr())
		const prefaceAndSettings = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00"
		http2.Write([]byte(prefaceAndSettings))
		for name, c := range map[string]*fleet.Raw{"silent": silent, "HTTP/2": http2} {
			_ = c.Conn.SetReadDeadline(time.Now().Add(2 * grace))
			if _, err := io.Copy(io.Discard, c.Conn); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Errorf("the %s connection is still open", name)
			}
		}
		ping()
	})
}

package connect

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/clock"
	"github.com/whippetmq/whippet/wire"
)

// A port of another protocol closes the connection or stays silent, which the client cannot tell from a node that restarts or has no
// quorum. Probes find out what it is. They carry no secret, and go only to the addresses that the user gave: behind a port mapping, another
// port of the same host may belong to another cluster.

// portKind is the result of a probe. Later ones are better evidence.
type portKind int

const (
	portClosed portKind = iota
	portSilent          // it accepts connections, and answers nothing
	portForeign
	portHTTP // or WebSocket
	portKafka
	portTCP
)

// port is an address with what it serves.
type port struct {
	address string
	kind    portKind
	tls     bool
}

// wrongPortError reports a port that does not serve what the options expect.
type wrongPortError struct{ port }

func (e *wrongPortError) Error() string {
	with := map[bool]string{true: "with", false: "without"}[e.tls]
	return e.address + " " + map[portKind]string{
		portForeign: "answers in a protocol that is neither Kafka's nor Whippet's", portHTTP: "is an HTTP port",
		portKafka: "is a Kafka listener " + with + " TLS", portTCP: "is a TCP listener " + with + " TLS",
	}[e.kind]
}

const usualPorts = "Use a Kafka listener (--brokers HOST:9092) or the TCP listener (--connect whippet://user:password@HOST:8090)."

func (e *wrongPortError) Advice() string {
	switch e.kind {
	case portKafka:
		if e.tls {
			return "Use --brokers SSL://" + e.address + ", or a --command-config whose security.protocol is SSL or SASL_SSL."
		}
		return "Use --brokers " + e.address + ", without TLS options."
	case portTCP:
		return fmt.Sprintf("Use --connect whippet://user:password@%s?tls=%t; tcp.tls is separate from kafka.tls.", e.address, e.tls)
	case portHTTP:
		return usualPorts + "\nFor the HTTP API or WebSocket, start the connection string with whippet+http:// or whippet+ws://."
	default:
		return usualPorts
	}
}

const (
	probeCorrelationID = "whip"
	// probeDelay is how long an attempt may take before its addresses are probed, and the pause between probes.
	probeDelay   = time.Second
	probeTimeout = 2 * time.Second
)

var (
	// probePadding fills a frame header with an invalid size, so that a TCP listener closes the connection instead of waiting for more.
	probePadding = strings.Repeat("whippet-cli-port", 16)
	// apiVersionsRequest is ApiVersions v0, which every Kafka listener answers before authentication.
	apiVersionsRequest = "\x00\x00\x01\x0A" + "\x00\x12\x00\x00" + probeCorrelationID + "\x01\x00" + probePadding
	httpRequest        = "GET /ping HTTP/1.0\r\nUser-Agent: " + probePadding + "\r\n\r\n"
)

// probe sends a request that a port of the given kind answers.
func probe(ctx context.Context, address string, kind portKind, secure *client.TLSOptions) portKind {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := (&client.TCPDialer{TLS: secure}).Dial(ctx, address)
	if err != nil {
		return portClosed
	}
	defer func() { _ = conn.Close() }() // nothing is lost if it fails
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	request, reply := []byte(apiVersionsRequest), make([]byte, 8)
	if kind == portHTTP {
		request = []byte(httpRequest)
	}
	if kind == portTCP {
		request, reply = make([]byte, wire.HeaderSize), make([]byte, wire.HeaderSize)
		(&wire.RequestHeader{Size: wire.HeaderSize, Client: wire.NewID(), Operation: wire.OpNonReplicated, Code: wire.CodePing}).Put(request)
	}
	_, _ = conn.Write(request) // the read fails too
	switch _, err := io.ReadFull(conn, reply); {
	case bytes.HasPrefix(reply, []byte("HTTP/")):
		return portHTTP
	case string(reply[4:]) == probeCorrelationID, secure != nil && demandsCertificate(err):
		return portKafka
	case err != nil: // a TLS alert is shorter
		return portSilent
	case kind == portTCP && new(wire.ReplyHeader).Decode(reply) == nil:
		return portTCP
	}
	return portForeign
}

// isSimulated reports whether a test has replaced the network.
func isSimulated(d client.Dialer) bool {
	kafka, isKafka := d.(*kafkaDialer)
	if isKafka {
		d = kafka.tcp
	}
	_, isTCP := d.(*client.TCPDialer)
	_, isHTTP := d.(*httpBearerDialer)
	return d != nil && !isTCP && !isHTTP
}

// identifyPorts returns an address that serves what is expected, or else the one with the best evidence. The expected protocol comes first,
// so that the right port logs no malformed request.
func identifyPorts(ctx context.Context, o *client.Options, expected portKind) port {
	if isSimulated(o.Dialer) { // a test's addresses do not exist in the real network
		return port{}
	}
	secure := *cmp.Or(o.TLS, &client.TLSOptions{})
	secure.InsecureSkipVerify = true // the connection itself verifies, and no answer turns its TLS off
	best := func(ways ...port) port {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		found := make([]port, len(ways)*len(o.Addresses))
		var probes sync.WaitGroup
		for i := range found {
			probes.Go(func() {
				p := ways[i%len(ways)]
				p.address = o.Addresses[i/len(ways)]
				p.kind = probe(ctx, p.address, p.kind, map[bool]*client.TLSOptions{true: &secure}[p.tls])
				if found[i] = p; p.kind == expected || p.kind > portForeign && len(o.Addresses) == 1 {
					cancel()
				}
			})
		}
		probes.Wait()
		if i := slices.IndexFunc(found, func(p port) bool { return p.kind == expected }); i >= 0 {
			return found[i]
		}
		return slices.MaxFunc(found, func(a, b port) int { return cmp.Compare(a.kind, b.kind) })
	}
	if p := best(port{kind: expected, tls: o.TLS != nil}); p.kind == expected || p.kind == portClosed && o.TLS == nil {
		return p
	}
	if expected == portKafka { // --brokers also takes TCP listeners
		if p := best(port{kind: portTCP, tls: o.TLS != nil}); p.kind == portTCP {
			return p
		}
	}
	return best(port{kind: portKafka}, port{kind: portKafka, tls: true}, port{kind: portTCP}, port{kind: portTCP, tls: true},
		port{kind: portHTTP}, port{kind: portHTTP, tls: true})
}

// closedHook is a hook of the client that is called when a server has closed a new connection.
type closedHook func()

// OnLinkDial implements the client's hook.
func (h closedHook) OnLinkDial(_, _ string, _ time.Duration, err error) {
	if ClosedByPeer(err) {
		h()
	}
}

// ClosedByPeer reports whether the other side closed the connection, or reset it because it had not read everything.
func ClosedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET)
}

// watchPorts runs an attempt to reach the addresses of o, and ends it with a [wrongPortError] if they serve something else than expected.
func watchPorts(ctx context.Context, o *client.Options, expected portKind, attempt func(context.Context, closedHook) error) error {
	running, stop := context.WithCancel(ctx)
	defer stop()
	suspicious, suspect := context.WithTimeout(running, probeDelay)
	defer suspect()
	if o.Transport == client.QUIC {
		return attempt(ctx, func() {})
	}
	wrong := func(p port) bool {
		return p.kind > portSilent && (p.kind != expected || p.kind == portKafka && p.tls != (o.TLS != nil))
	}
	var found port
	var watch sync.WaitGroup
	watch.Go(func() {
		for <-suspicious.Done(); running.Err() == nil && found.kind != expected; clock.Sleep(running, probeDelay) {
			if p := identifyPorts(running, o, expected); running.Err() == nil {
				found = p
			}
			if wrong(found) {
				stop()
			}
		}
	})
	err := attempt(running, closedHook(suspect))
	stop()
	watch.Wait()
	unanswered := errors.Is(err, wire.ErrCannotEstablishConnection) || errors.Is(err, ErrLoginTimeout) ||
		errors.Is(err, context.DeadlineExceeded)
	if unanswered && found.address == "" {
		found = identifyPorts(ctx, o, expected)
	}
	switch {
	case err != nil && wrong(found):
		return &wrongPortError{found}
	case unanswered && found.kind == portSilent:
		return &advisedError{err.Error(), found.address + " accepts connections, but answers no request. Unless the node is starting, " +
			"hangs or is at a connection limit, it is the wrong port.\n" + usualPorts}
	case unanswered && found.kind == portKafka && ClosedByPeer(err):
		return &advisedError{err.Error(), "The Kafka listener closed the connection; the node's log has the reason. " +
			"Its user may be missing, inactive or at its connection limit, or the cluster may have lost quorum."}
	}
	return err
}

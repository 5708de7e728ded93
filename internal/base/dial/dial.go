// Package dial opens outgoing connections, also while name resolution is slower than the caller's deadline.
//
// The system's resolver waits 5 s for a silent name server before it asks the next, in every lookup. A lookup that ended with its attempt
// would then never succeed. Here it outlives the attempt, and its answer serves the next one.
package dial

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"time"
)

// attemptDelay is how long an address may stay silent before the next one is tried beside it (RFC 8305).
const attemptDelay = 300 * time.Millisecond

// TCP connects to "host:port".
func TCP(ctx context.Context, address string) (net.Conn, error) { return Context(ctx, "tcp", address) }

// Context replaces [net.Dialer.DialContext].
func Context(ctx context.Context, network, address string) (net.Conn, error) {
	var d net.Dialer
	host, port, _ := net.SplitHostPort(address) // the dialer reports a malformed address
	if _, err := netip.ParseAddr(host); err == nil || host == "" {
		return d.DialContext(ctx, network, address)
	}
	ips, err := Lookup(ctx, host)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: network, Err: err}
	}
	return firstToConnect(ctx, alternateFamilies(ips), func(ctx context.Context, ip net.IPAddr) (net.Conn, error) {
		return d.DialContext(ctx, network, net.JoinHostPort(ip.String(), port))
	})
}

// alternateFamilies reorders addresses, so that a network that drops all of IPv6 or IPv4 costs one attemptDelay.
func alternateFamilies(ips []net.IPAddr) (ordered []net.IPAddr) {
	var preferred, others []net.IPAddr
	for _, ip := range ips {
		if (ip.IP.To4() == nil) == (ips[0].IP.To4() == nil) {
			preferred = append(preferred, ip)
		} else {
			others = append(others, ip)
		}
	}
	for ; len(preferred) > 0; preferred, others = others, preferred[1:] {
		ordered = append(ordered, preferred[0])
	}
	return append(ordered, others...)
}

// firstToConnect returns the first connection, or else the first error. All attempts have ended by then.
func firstToConnect(
	ctx context.Context, ips []net.IPAddr, connect func(context.Context, net.IPAddr) (net.Conn, error),
) (winner net.Conn, err error) {
	type result struct {
		conn net.Conn
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result)
	for running := 0; running > 0 || len(ips) > 0; {
		var next <-chan time.Time
		if len(ips) > 0 {
			go func(ip net.IPAddr) {
				conn, err := connect(ctx, ip)
				results <- result{conn, err}
			}(ips[0])
			running, ips, next = running+1, ips[1:], time.After(attemptDelay)
		}
		select {
		case <-next:
		case r := <-results:
			switch running--; {
			case winner == nil && r.err == nil:
				winner, err, ips = r.conn, nil, nil
				cancel()
			case winner == nil:
				err = cmp.Or(err, r.err)
			case r.err == nil:
				_ = r.conn.Close() // unused
			}
		}
	}
	return winner, err
}

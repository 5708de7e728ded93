package dial

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
)

func addresses(list string) (ips []net.IPAddr) {
	for text := range strings.FieldsSeq(list) {
		ips = append(ips, net.IPAddr{IP: net.ParseIP(text)})
	}
	return ips
}

func TestLookupOutlivesItsAttempt(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const silent = 5 * time.Second
		var r resolver
		for i, step := range []struct {
			pause, delay  time.Duration
			current, want string
		}{
			{0, silent, "192.0.2.1", "deadline exceeded"},
			{time.Minute, silent, "192.0.2.2", "192.0.2.1"},
			{time.Minute, silent, "192.0.2.2", "192.0.2.2"},
			{time.Minute, 0, "192.0.2.3", "192.0.2.3"},
			{maxAnswerAge, silent, "192.0.2.3", "deadline exceeded"},
			{time.Minute, 0, "", "no such host"},
			{0, silent, "", "deadline exceeded"},
		} {
			time.Sleep(step.pause)
			synctest.Wait()
			r.query = func(ctx context.Context, _ string) ([]net.IPAddr, error) {
				time.Sleep(step.delay)
				return addresses(step.current), ctx.Err()
			}
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			if got := fmt.Sprint(r.lookup(ctx, "host.test")); !strings.Contains(got, step.want) {
				t.Errorf("step %d: got %s, want %s", i, got, step.want)
			}
			cancel()
		}
		time.Sleep(silent)
	})
}

func TestSilentAndRefusingAddressesAreSkipped(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		refused := errors.New("refused")
		connect := func(ctx context.Context, ip net.IPAddr) (net.Conn, error) {
			switch ip.String() {
			case "192.0.2.1":
				return new(net.TCPConn), nil
			case "192.0.2.2":
				return nil, refused
			}
			<-ctx.Done()
			return nil, ctx.Err()
		}
		for _, c := range []struct {
			ips  string
			took time.Duration
			err  error
		}{
			{"192.0.2.2 192.0.2.1", 0, nil},
			{"2001:db8::1 2001:db8::2 2001:db8::3 192.0.2.1", attemptDelay, nil},
			{"2001:db8::1 192.0.2.2 192.0.2.2 192.0.2.1", attemptDelay, nil},
			{"192.0.2.2 2001:db8::1", time.Second, refused},
		} {
			begin := time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			conn, err := firstToConnect(ctx, alternateFamilies(addresses(c.ips)), connect)
			if !errors.Is(err, c.err) || (conn == nil) == (err == nil) || time.Since(begin) != c.took {
				t.Errorf("%s: %v, %v after %v", c.ips, conn, err, time.Since(begin))
			}
			cancel()
		}
	})
}

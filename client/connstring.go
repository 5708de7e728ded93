package client

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/whippetmq/whippet/wire"
)

// schemes are the beginnings of connection strings.
var schemes = map[string]struct {
	transport Transport
	tls       bool
}{
	"iggy": {TCP, false}, "iggy+tcp": {TCP, false}, "iggy+tls": {TCP, true},
	"iggy+ws": {WebSocket, false}, "iggy+wss": {WebSocket, true}, "iggy+quic": {QUIC, true},
	"iggy+http": {HTTP, false}, "iggy+https": {HTTP, true},
}

// ParseConnectionString reads "iggy://user:password@host:port?k=v&k=v" or
// "iggy://token@host:port". Several nodes of a cluster stand behind each other,
// "host1:port1,host2:port2": any that answers will do; released clients take one
// only. The scheme names the transport: "iggy" and "iggy+tcp" are
// TCP, "iggy+tls" is TCP with TLS, "iggy+ws" and "iggy+wss" are WebSocket without and
// with it, "iggy+quic" is QUIC, "iggy+http" and "iggy+https" are the HTTP interface.
// Broken strings give [wire.ErrInvalidConnectionString],
// a broken retry count [wire.ErrInvalidNumberValue].
//
// Options of all: reconnection_retries, reconnection_interval, reestablish_after,
// heartbeat_interval, tls_domain, tls_ca_file; of all but QUIC tls; of TCP nodelay,
// which is true here unless the string says false. QUIC has the first and the third
// also as reconnection_max_retries and reconnection_reestablish_after, HTTP the first
// also as retries.
//
// As in released clients, "iggy+quic" and "iggy+ws" with tls=true accept any
// certificate unless there is a tls_ca_file, or tls_validate_certificate=true
// (validate_certificate for QUIC). Their sizes of buffers and windows are accepted and
// not needed.
func ParseConnectionString(s string) (Options, error) {
	var o Options
	if s == "" {
		return o, badConnString("it is empty")
	}
	scheme, rest, ok := strings.Cut(s, "://")
	if !ok || strings.Contains(rest, "://") {
		return o, badConnString("want exactly one ://")
	}
	by, ok := schemes[scheme]
	if !ok {
		return o, badConnString("scheme must be iggy://, or iggy+tcp, tls, ws, wss, quic, http or https")
	}
	o.Transport = by.transport
	login, rest, ok := strings.Cut(rest, "@")
	if !ok || strings.Contains(rest, "@") {
		return o, badConnString("want exactly one @ between credentials and address")
	}
	user, password, isUser := strings.Cut(login, ":")
	switch {
	case isUser && (user == "" || password == "" || strings.Contains(password, ":")):
		return o, badConnString("user and password must not be empty and have one : between them")
	case isUser:
		o.Username, o.Password = user, password
	case login == "":
		return o, badConnString("no credentials")
	default:
		o.Token = login
	}
	address, query, hasQuery := strings.Cut(rest, "?")
	if strings.Contains(query, "?") {
		return o, badConnString("want at most one ?")
	}
	o.Addresses = strings.Split(address, ",")
	for _, a := range o.Addresses {
		if err := checkAddress(a); err != nil {
			return Options{}, err
		}
	}
	if by.tls {
		o.TLS = &TLSOptions{InsecureSkipVerify: o.Transport == QUIC}
	}
	if !hasQuery {
		return o, nil
	}
	return o, o.parseQuery(query)
}

func checkAddress(address string) error {
	host, port, err := net.SplitHostPort(address)
	if err != nil || host == "" || strings.Contains(host, ":") {
		return badConnString("address must be host:port")
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return badConnString("port must be 1-65535")
	}
	return nil
}

// Options that only some transports have. Those of buffers and windows mean nothing here.
var (
	onlyTCP       = []string{"nodelay", "tls"}
	onlyWebSocket = []string{"tls", "tls_validate_certificate"}
	onlyQUIC      = []string{"validate_certificate", "reconnection_max_retries", "reconnection_reestablish_after"}
	onlyHTTP      = []string{"retries"}
	buffers       = map[Transport][]string{
		WebSocket: {
			"read_buffer_size", "write_buffer_size", "max_write_buffer_size",
			"max_message_size", "max_frame_size", "accept_unmasked_frames",
		},
		QUIC: {
			"response_buffer_size", "max_concurrent_bidi_streams", "datagram_send_buffer_size", "initial_mtu", "send_window", "receive_window",
			"keep_alive_interval", "max_idle_timeout",
		},
	}
)

func (o *Options) parseQuery(query string) error {
	secure := o.TLS != nil
	tls := TLSOptions{InsecureSkipVerify: o.Transport == QUIC || o.Transport == WebSocket && !secure}
	own := [...][]string{TCP: onlyTCP, QUIC: onlyQUIC, WebSocket: onlyWebSocket, HTTP: onlyHTTP}[o.Transport]
	verify := ""
	for pair := range strings.SplitSeq(query, "&") {
		key, value, ok := strings.Cut(pair, "=")
		if !ok || strings.Contains(value, "=") {
			return badConnString("option " + strconv.Quote(pair) + " is not key=value")
		}
		if slices.Contains(buffers[o.Transport], key) {
			continue
		}
		if slices.Contains(slices.Concat(onlyTCP, onlyWebSocket, onlyQUIC, onlyHTTP), key) && !slices.Contains(own, key) {
			return badConnString("unknown option " + strconv.Quote(key))
		}
		var err error
		switch key {
		case "tls":
			secure = value == "true"
		case "tls_domain":
			tls.Domain = value
		case "tls_ca_file":
			tls.CAFile, tls.InsecureSkipVerify = value, false
		case "tls_validate_certificate", "validate_certificate":
			verify = value
		case "nodelay":
			o.Nagle = value != "true"
		case "reconnection_retries", "reconnection_max_retries", "retries":
			o.Reconnect.Retries, err = parseRetries(value)
		case "reconnection_interval":
			o.Reconnect.Interval, err = parseInterval(key, value)
		case "reestablish_after", "reconnection_reestablish_after":
			o.Reconnect.ReestablishAfter, err = parseInterval(key, value)
		case "heartbeat_interval":
			o.HeartbeatInterval, err = parseInterval(key, value)
		default:
			return badConnString("unknown option " + strconv.Quote(key))
		}
		if err != nil {
			return err
		}
	}
	if verify != "" {
		tls.InsecureSkipVerify = verify != "true"
	}
	if o.TLS = nil; secure {
		o.TLS = &tls
	}
	return nil
}

// parseRetries reads "unlimited" or a u32. Options count the other way round:
// 0 is unlimited there and none is negative.
func parseRetries(value string) (int, error) {
	if value == "unlimited" {
		return 0, nil
	}
	n, err := strconv.ParseUint(value, 10, 32)
	if err != nil {
		return 0, fmt.Errorf("connection string: reconnection_retries: %w", wire.ErrInvalidNumberValue)
	}
	if n == 0 {
		return -1, nil
	}
	return int(n), nil
}

func parseInterval(key, value string) (time.Duration, error) {
	d, ok := parseHumanDuration(value)
	if !ok || d <= 0 {
		return 0, badConnString(key + " is not a positive duration")
	}
	return d, nil
}

var humanUnits = map[string]time.Duration{
	"ns": time.Nanosecond, "nsec": time.Nanosecond, "nanos": time.Nanosecond,
	"us": time.Microsecond, "usec": time.Microsecond, "micros": time.Microsecond,
	"ms": time.Millisecond, "msec": time.Millisecond, "millis": time.Millisecond,
	"s": time.Second, "sec": time.Second, "secs": time.Second, "second": time.Second, "seconds": time.Second,
	"m": time.Minute, "min": time.Minute, "mins": time.Minute, "minute": time.Minute, "minutes": time.Minute,
	"h": time.Hour, "hr": time.Hour, "hrs": time.Hour, "hour": time.Hour, "hours": time.Hour,
	"d": 24 * time.Hour, "day": 24 * time.Hour, "days": 24 * time.Hour,
	"w": 7 * 24 * time.Hour, "week": 7 * 24 * time.Hour, "weeks": 7 * 24 * time.Hour,
}

// parseHumanDuration reads "1h 30m", "500ms", "2days".
func parseHumanDuration(s string) (time.Duration, bool) {
	s = strings.TrimSpace(s)
	if s == "" {
		return 0, false
	}
	var total time.Duration
	for s != "" {
		i := 0
		for i < len(s) && s[i] >= '0' && s[i] <= '9' {
			i++
		}
		n, err := strconv.ParseUint(s[:i], 10, 63)
		if err != nil {
			return 0, false
		}
		s = strings.TrimLeft(s[i:], " ")
		j := 0
		for j < len(s) && s[j] >= 'a' && s[j] <= 'z' {
			j++
		}
		unit, ok := humanUnits[s[:j]]
		if !ok || n > uint64(1<<62)/uint64(unit) {
			return 0, false
		}
		if total += time.Duration(n) * unit; total < 0 {
			return 0, false
		}
		s = strings.TrimLeft(s[j:], " ")
	}
	return total, true
}

func badConnString(why string) error {
	return fmt.Errorf("connection string: %s: %w", why, wire.ErrInvalidConnectionString)
}

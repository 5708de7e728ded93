package config

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/base/units"
)

const (
	plaintext        = "PLAINTEXT"
	allInterfaces    = "0.0.0.0"
	defaultKafkaPort = "9092"
)

// kafkaNetwork supplies what the properties leave open.
type kafkaNetwork struct {
	host, port string // of a listener that is not described; host also replaces a DNS name
	hostname   string // advertised by a listener on all interfaces
	anyHost    string // of a listener that names no host; empty = all interfaces
}

// endpoint is an element of the properties listeners and advertised.listeners.
type endpoint struct{ name, host, port string }

func (e endpoint) address() string { return net.JoinHostPort(e.host, e.port) }

func named(name string) func(endpoint) bool { return func(e endpoint) bool { return e.name == name } }

// translateListeners makes the first listener for clients the main one.
func (t *translation) translateListeners(network kafkaNetwork) {
	t.use(allowPlaintext)
	listen, advertise := t.use("LISTENERS"), t.use("ADVERTISED_LISTENERS")
	// Confluent's image listens on the advertised ports by default. Elsewhere a single advertised port is a mapped one.
	samePorts := advertise.source == kafkaPrefix+"ADVERTISED_LISTENERS"
	if listen.value+advertise.value == "" && t.given["ADVERTISED_HOST_NAME"].value != "" {
		network.port = cmp.Or(t.use("PORT").value, network.port)
		advertise = t.use("ADVERTISED_HOST_NAME")
		advertise.value = net.JoinHostPort(advertise.value, cmp.Or(t.use("ADVERTISED_PORT").value, network.port))
	}
	listeners, advertised := t.parseEndpoints(listen), t.parseEndpoints(advertise)
	switch {
	case len(t.problems) > 0:
		return
	case len(listeners) > 0:
	case len(advertised) == 0:
		listeners = []endpoint{{plaintext, network.host, network.port}}
	case len(advertised) == 1 && !samePorts:
		listeners = []endpoint{{advertised[0].name, network.host, network.port}}
	default:
		listen = advertise
		for _, a := range advertised {
			listeners = append(listeners, endpoint{a.name, network.host, a.port})
		}
	}
	for _, a := range advertised {
		if !slices.ContainsFunc(listeners, named(a.name)) {
			t.refuse(advertise, "but "+listen.source+" has no listener "+a.name+": use the same names in both")
		}
	}
	var others []any
	for i, l := range listeners {
		if l.port != "0" && slices.ContainsFunc(listeners[:i], func(e endpoint) bool { return e.port == l.port }) {
			t.refuse(listen, "expected a different port for each listener")
		}
		bound, told := network.resolve(l, advertised)
		if i == 0 {
			t.set("kafka.address", bound, listen.source)
			t.set("kafka.advertised_address", told, advertise.source)
		} else {
			others = append(others, map[string]any{"name": l.name, "address": bound, "advertised": told})
			t.set("kafka.listeners", others, cmp.Or(advertise.source, listen.source))
		}
	}
}

// resolve returns the listen address and the advertised address of a listener. The latter is empty if it is the former.
func (n kafkaNetwork) resolve(l endpoint, advertised []endpoint) (bound, told string) {
	l.host = cmp.Or(l.host, n.anyHost)
	a := l
	if i := slices.IndexFunc(advertised, named(l.name)); i >= 0 {
		a = advertised[i]
	}
	if isWildcard(a.address()) {
		a.host = n.hostname
	}
	if l.host = cmp.Or(l.host, allInterfaces); !address().ok(l.address()) {
		l.host = n.host
	}
	if a == l && l.host != "localhost" {
		return l.address(), ""
	}
	return l.address(), a.address()
}

// parseEndpoints omits the listeners of KRaft's controllers, and refuses those that are not plaintext.
func (t *translation) parseEndpoints(p property) (endpoints []endpoint) {
	controllers := units.SplitList(strings.ToUpper(cmp.Or(t.use("CONTROLLER_LISTENER_NAMES").value, "CONTROLLER")))
	for _, text := range units.SplitList(p.value) {
		name, hostPort, ok := strings.Cut(text, "://")
		if !ok {
			name, hostPort = plaintext, text
		}
		name = strings.ToUpper(name)
		host, port, _ := net.SplitHostPort(hostPort)
		if _, err := strconv.ParseUint(port, 10, 16); err != nil || name == "" || slices.ContainsFunc(endpoints, named(name)) {
			t.refuse(p, "expected HOST:PORT, or a list of NAME://HOST:PORT with different names")
			return nil
		}
		if slices.Contains(controllers, name) {
			continue
		}
		if protocol := t.protocolOf(name); protocol != plaintext {
			t.refuse(p, "whose listener "+name+" asks for "+protocol+", but "+securityRemedy)
			return nil
		}
		endpoints = append(endpoints, endpoint{name, host, port})
	}
	if p.value != "" && endpoints == nil {
		t.refuse(p, "expected a listener for clients")
	}
	return endpoints
}

// protocolOf returns the security protocol of a listener.
func (t *translation) protocolOf(listener string) string {
	for _, entry := range units.SplitList(strings.ToUpper(t.use("LISTENER_SECURITY_PROTOCOL_MAP").value)) {
		if name, protocol, _ := strings.Cut(entry, ":"); strings.TrimSpace(name) == listener {
			return strings.TrimSpace(protocol)
		}
	}
	if securityWord.MatchString(flatten(listener)) {
		return listener
	}
	return plaintext
}

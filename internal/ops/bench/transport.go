package bench

import (
	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// Transports beside plain TCP.
const (
	TLS       = "tls"
	QUIC      = "quic"
	WebSocket = "websocket"
	HTTP      = "http"
)

// transports say how a server offers each of them, and how a client gets there.
var transports = map[string]struct {
	settings  string // of the server
	transport client.Transport
	secure    bool
	address   func(localnode.Addresses) string
}{
	TLS: {
		settings: "tcp.tls.enabled = true\ntcp.tls.self_signed = true\ntcp.tls.cert_file = \"\"\ntcp.tls.key_file = \"\"\n", secure: true,
		address: func(a localnode.Addresses) string { return a.TCP },
	},
	QUIC: {
		settings: "quic.address = \"127.0.0.1:0\"\n", transport: client.QUIC, secure: true,
		address: func(a localnode.Addresses) string { return a.QUIC },
	},
	WebSocket: {
		settings: "websocket.address = \"127.0.0.1:0\"\n", transport: client.WebSocket,
		address: func(a localnode.Addresses) string { return a.WebSocket },
	},
	HTTP: {
		settings: "http.address = \"127.0.0.1:0\"\n", transport: client.HTTP,
		address: func(a localnode.Addresses) string { return a.HTTP },
	},
}

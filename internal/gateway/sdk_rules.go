package gateway

import (
	"github.com/whippetmq/whippet/internal/gateway/v012"
	"github.com/whippetmq/whippet/internal/node/broker"
	"github.com/whippetmq/whippet/wire"
)

// sdkRule is how the replies to one SDK differ.
type sdkRule struct {
	routes      broker.RouteUse
	staleClient bool         // the status of an ended session is 30, not 40
	fixedIn     wire.Version // the first protocol version that needs no rule; 0 = none
}

// sdkRules has everything that depends on the name of an Iggy client. Unknown ones get the zero value.
var sdkRules = map[string]sdkRule{
	// Iggy 0.10's Rust SDK, and the Python client and CLI that contain it, open further links only after a pause, and never find an added
	// node. They use a route below their metadata position once, whereas the other SDKs discard it. "make interop-python" runs that client.
	"rust-sdk": {routes: broker.SingleUseRoutes},
	// Iggy 0.10's Go SDK waits for the link that a cached route names, however long its node is down. "make interop-go" runs it.
	"go-sdk": {routes: broker.StickyRoutes, fixedIn: v012.Version3},
	// Iggy 0.10's Java SDK binds again only after status 30. It passes 40 to the program, and keeps the link. This is from its source.
	"java-sdk": {staleClient: true},
}

// identify records the SDK of a connection of protocol 0.12. Each connection of a session names it, in its login or its bind.
func (c *conn) identify(client wire.ClientVersion) {
	c.client.SetSoftware(client.SDKName, client.SDKVersion)
	c.sdk = sdkRules[client.SDKName]
	if c.sdk.fixedIn != 0 && client.Protocol >= c.sdk.fixedIn {
		c.sdk = sdkRule{}
	}
	c.client.Routes.SetUse(c.sdk.routes)
}

// tellFloor adds a position from [broker.Routes.Floor] to the reply to a read. The Go SDK takes its metadata position only from replies
// to replicated operations, but does not check the operation of a reply to a bind, a lookup or a heartbeat. That of a logout has no
// result section, so the body stays the same.
func (r *Reply) tellFloor(floor uint64) {
	if floor == 0 {
		return
	}
	r.head.Operation = wire.OpLogout
	r.head.Op, r.head.Commit = floor, floor
}

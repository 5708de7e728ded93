package gateway

import "github.com/whippetmq/whippet/wire"

// sdkRule is how the replies to one SDK differ.
type sdkRule struct {
	proxyRoutes bool
	staleClient bool // the status of an ended session is 30, not 40
}

// sdkRules has everything that depends on the name of an Iggy client. Unknown ones get the zero value.
var sdkRules = map[string]sdkRule{
	// Iggy 0.10's Rust SDK, and the Python client and CLI that contain it, open further links only after a pause, and never find an added
	// node. They use a proxy route once, whereas the other SDKs discard it. "make interop-python" runs that client.
	"rust-sdk": {proxyRoutes: true},
	// Iggy 0.10's Java SDK binds again only after status 30. It passes 40 to the program, and keeps the link. This is from its source.
	"java-sdk": {staleClient: true},
}

// identify records the SDK of a connection of protocol 0.12. Each connection of a session names it, in its login or its bind.
func (c *conn) identify(client wire.ClientVersion) {
	c.client.SetSoftware(client.SDKName, client.SDKVersion)
	c.sdk = sdkRules[client.SDKName]
	c.client.Routes.AllowProxies(c.sdk.proxyRoutes)
}

package gateway

import "github.com/whippetmq/whippet/wire"

// sdkRules has everything that depends on the name of an Iggy client. Unknown ones get the zero value, which is what Iggy's server does.
var sdkRules = map[string]struct{ proxyRoutes bool }{
	// Iggy 0.10's Rust SDK, and the Python client and CLI that contain it, open further links only after a pause, and never find an added
	// node. They use a proxy route once, whereas the other SDKs discard it. "make interop-python" runs that client.
	"rust-sdk": {proxyRoutes: true},
}

// identify records the SDK of a connection of protocol 0.12. Each connection of a session names it, in its login or its bind.
func (c *conn) identify(client wire.ClientVersion) {
	c.client.SetSoftware(client.SDKName, client.SDKVersion)
	c.client.Routes.AllowProxies(sdkRules[client.SDKName].proxyRoutes)
}

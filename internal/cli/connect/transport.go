package cli

import (
	"maps"
	"slices"

	"github.com/whippetmq/whippet/client"
)

// transports are the values of --transport.
var transports = map[string]client.Transport{"tcp": client.TCP, "quic": client.QUIC, "ws": client.WebSocket, "http": client.HTTP}

// checkAddressFlags refuses a command line that names a server only for another transport than the one in use: the command would act on
// the server of the base. Switching the transport instead could send the base's login without its TLS.
func (inv *invocation) checkAddressFlags(used client.Transport) error {
	own := inv.globals.waysOf(used).address.flag
	if inv.given[own] {
		return nil
	}
	// Scripts for Iggy's CLI may select a transport with its default address, and pass the addresses of others.
	if inv.given["transport"] && !inv.resolved[own] && !inv.namesBootstrapServer() {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(transports)) {
		flag := inv.globals.waysOf(transports[name]).address.flag
		switch {
		case transports[name] == used:
			continue
		case name == "tcp" && inv.given["command-config"] && inv.fileServersWin(flag):
			flag = "command-config"
		case !inv.given[flag]:
			continue
		case name == "tcp" && inv.namesBootstrapServer():
			flag = "brokers"
		}
		return badUsage("--%s has an address for the transport %s, but another transport is selected: name the server with --connect, "+
			"or use --transport %[2]s", flag, name)
	}
	return nil
}

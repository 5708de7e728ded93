package servercmd

import (
	"strings"

	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// reserveRegistryPorts sets registryPorts if the registry is requested.
func (c *UpCmd) reserveRegistryPorts(inv *core.Invocation) (release func(), err error) {
	if !c.WithRegistry {
		return func() {}, nil
	}
	c.registryPorts, release, err = localnode.RegistryPorts(c.BasePort, c.nextNumber())
	if err == nil && c.BasePort == localnode.DefaultBasePort && c.registryPorts[0] != localnode.DefaultRegistryPort {
		inv.WarnAlways("the schema registry's default port %d is in use; using port %d instead.",
			localnode.DefaultRegistryPort, c.registryPorts[0])
	}
	return release, err
}

// registryLine tells serializers where to connect, after a line break. It is empty without a registry.
func registryLine(nodes ...NodeInfo) string {
	if nodes[0].SchemaRegistry == "" {
		return ""
	}
	urls := make([]string, len(nodes))
	for i, n := range nodes {
		urls[i] = "http://" + n.SchemaRegistry
	}
	return "\nSchema registry: " + strings.Join(urls, ",")
}

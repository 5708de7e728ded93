package http

import (
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

type connection struct {
	Node            string   `json:"node"`
	ID              uint32   `json:"id"`
	Transport       string   `json:"transport"`
	Address         string   `json:"address"`
	User            *string  `json:"user"` // nil = not logged in
	ClientID        string   `json:"client_id"`
	SoftwareName    string   `json:"software_name"`
	SoftwareVersion string   `json:"software_version"`
	Groups          []string `json:"groups"`
}

func viewConnections(all *wire.Connections) any {
	return struct {
		Unreachable []string     `json:"unreachable_nodes"`
		Connections []connection `json:"connections"`
	}{append([]string{}, all.Unreachable...), each(all.Connections, func(c *wire.Connection) connection {
		return connection{
			c.Node, c.ID, c.Transport.String(), c.Address, apijson.NullIfEmpty(c.User), c.KafkaClientID, c.SoftwareName, c.SoftwareVersion,
			append([]string{}, c.Groups...),
		}
	})}
}

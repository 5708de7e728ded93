package accesscmd

import (
	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/ops/spec"
)

// aclFlags are those of kafka-acls.sh. The fields are those of [spec.ACL].
type aclFlags struct {
	AllowPrincipals []string `name:"allow-principal" sep:"none" placeholder:"USER" help:"User to allow: NAME, User:NAME, Group:NAME, or * for all. Repeatable."`
	DenyPrincipals  []string `name:"deny-principal" sep:"none" placeholder:"USER" help:"User or Group:NAME to deny."`
	AllowHosts      []string `name:"allow-host" placeholder:"IP" help:"Address or CIDR range of the allowed users."`
	DenyHosts       []string `name:"deny-host" placeholder:"IP" help:"Address or CIDR range of the denied users."`
	Operations      []string `name:"operation" placeholder:"LIST" help:"all, read, write, create, delete, alter, describe, describe-configs, alter-configs or idempotent-write."`
	Producer        bool     `name:"producer" help:"The operations of a producer: write, describe and create on topics; write and describe on transactional ids."`
	Consumer        bool     `name:"consumer" help:"The operations of a consumer: read and describe on topics; read on groups."`

	Topics           []string `name:"topic" sep:"none" placeholder:"NAME" help:"Kafka name of a topic, or *."`
	Groups           []string `name:"group" sep:"none" placeholder:"NAME" help:"Name of a consumer group, or *."`
	TransactionalIDs []string `name:"transactional-id" sep:"none" placeholder:"ID" help:"Transactional id, or *."`
	Cluster          bool     `name:"cluster" help:"The cluster."`
	Pattern          string   `name:"resource-pattern-type" aliases:"pattern" placeholder:"TYPE" help:"literal or prefixed. To list and remove, also any, or match for every ACL that covers the name. Also --pattern."`
}

func (f *aclFlags) filters(pattern acl.PatternType, anyPermission ...string) ([]acl.Filter, error) {
	filters, err := (*spec.ACL)(f).Filters(pattern, anyPermission...)
	if err != nil {
		return nil, core.BadUsage("%v", err)
	}
	return filters, nil
}

package metadata

import (
	"slices"

	"github.com/whippetmq/whippet/internal/nodedir"
	"github.com/whippetmq/whippet/wire"
)

// The classes of operations on a full disk. Those without one are refused.
const (
	// traffic operations keep consumers going. Clients repeat them, and some enlarge the catalog.
	traffic = nodedir.Session
	// remedy operations free space, stop a source of writes, or revoke access.
	remedy = nodedir.Remedy
	// startup operations are needed before a node serves.
	startup = nodedir.Start
)

// Class implements [replica.Vital].
func (c *Command) Class() nodedir.Class {
	if c.operatorLogin {
		return remedy
	}
	return operations[replyOperation(c.Operation)].class
}

// isOperatorLogin reports whether a command logs in a user who may manage the servers, the users or all topics.
func (c *Catalog) isOperatorLogin(cmd *Command) bool {
	if cmd.Operation != wire.OpRegister {
		return false
	}
	return c.Allows(cmd.User, RuleManageTopic, noID, noID) ||
		slices.ContainsFunc([]Action{ActionManageServers, ActionManageUsers}, func(a Action) bool {
			return c.Authorize(Subject{User: cmd.User, Address: cmd.Address}, a, ClusterResource()).Allowed()
		})
}

package metadata

import (
	"slices"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/storage/nodedir"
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
			return c.Authorize(Subject{User: cmd.User, Address: cmd.Address, Groups: cmd.Groups}, a, ClusterResource()).Allowed()
		})
}

// directoryBytes is what a new partition takes on a disk that refuses its entries.
const directoryBytes = 4 << 10

// Growth implements [replica.Growing].
func (c *Command) Growth() int64 { return c.growth }

// isEnlargedBy reports whether an operation adds something to the catalog. Remedies never count, nor does a name that exists: many
// programs create their topics and groups at each start.
func (c *Catalog) isEnlargedBy(op wire.Operation, body operation) bool {
	switch o := body.(type) {
	case *Bootstrap, *SetPreferred, *updateStream:
		return false
	case *createStream:
		return c.Stream(wire.Name(o.name)) == nil
	case *createTopic:
		_, t := c.Topic(o.stream, wire.Name(o.name))
		return t == nil
	case *CreateKafkaTopic:
		return c.KafkaTopic(o.Topic.Name) == nil
	case *createGroup:
		_, t := c.Topic(o.stream, o.topic)
		return t != nil && t.groupNames.get(o.name) == nil
	case *createUser:
		return c.userNames.get(o.name) == nil
	case *EnsureUser:
		return c.userNames.get(o.Name) == nil
	case *AlterScram:
		return c.userNames.get(o.User) == nil
	case *PutQueue:
		if _, t := c.Topic(wire.ID(o.topic.stream), wire.ID(o.topic.topic)); t != nil && o.created != 0 {
			_, subscribed := t.Subscription(o.Name)
			return !subscribed
		}
		return c.Queue(o.Name) == nil
	case *CreateACLs:
		return onlyAllows(o.Bindings)
	case *CopyACLs:
		return len(o.Remove) == 0 && onlyAllows(o.Add)
	}
	return operations[op].class == nodedir.Ordinary
}

func onlyAllows(bindings []acl.Binding) bool {
	return !slices.ContainsFunc(bindings, func(b acl.Binding) bool { return b.Permission == acl.Deny })
}

// partitionsCreatedBy requires an operation that has passed its precheck.
func partitionsCreatedBy(body operation) uint32 {
	switch o := body.(type) {
	case *createTopic:
		return o.partitions
	case *createPartitions:
		return o.count
	case *CreateKafkaTopic:
		return o.Partitions
	case *CreateMirrorTopic:
		return o.Partitions
	case *GrowKafkaTopic:
		if o.create != nil {
			return o.create.count
		}
	case *RestoreTopic:
		if o.Topic != nil {
			return uint32(len(o.Topic.Partitions))
		}
	}
	return 0
}

package broker

import (
	"errors"
	"iter"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/coordinator"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// Kafka's clients take a denial as final, so the node catches up with the metadata leader before it denies, once per request. The methods
// in this file fail with [wire.ErrTransientNotAccepted] if it cannot, and otherwise with [wire.ErrUnauthorized].

// HasACLs reports whether the cluster has ACLs. Requests are then authorized in Kafka's order, before they are validated.
func (a *Access) HasACLs() bool { return a.Catalog.ACLs() != nil }

func (a *Access) check(action metadata.Action, r metadata.Resource) metadata.Check {
	return metadata.Check{Action: action, Resource: r, Decision: a.Catalog.Authorize(a.Subject(), action, r)}
}

// confirm repeats a check that denies, with the catalog of the metadata leader.
func (a *Access) confirm(check func() metadata.Check) metadata.Check {
	result := check()
	if !result.Decision.Allowed() && !a.synced {
		a.SyncCatalog()
		return check()
	}
	return result
}

// enforce observes a confirmed check and returns its error. A request's partitions of one topic are one denial.
func (a *Access) enforce(check metadata.Check) error {
	switch denial := (coordinator.Denial{Operation: check.Action.Operation, Resource: check.Resource.Resource}); {
	case check.Decision.Allowed():
		a.observeDecision(check)
		return nil
	case !a.current:
		return wire.ErrTransientNotAccepted
	case !a.denied[denial]:
		if a.denied == nil {
			a.denied = map[coordinator.Denial]bool{}
		}
		a.denied[denial] = true
		a.observeDecision(check)
	}
	return wire.ErrUnauthorized
}

// Authorize checks an action on the cluster, a group or a transactional id. For the last two, the coordinator may still deny it.
func (a *Access) Authorize(action metadata.Action, r metadata.Resource) error {
	return a.enforce(a.confirm(func() metadata.Check { return a.check(action, r) }))
}

// May decides what a response includes. It neither catches up nor records a denial.
func (a *Access) May(action metadata.Action, r metadata.Resource) bool {
	return a.check(action, r).Decision.Allowed()
}

// Sees is [Access.May] for a topic, but catches up before it denies.
func (a *Access) Sees(t *metadata.Topic, action metadata.Action) bool {
	return a.confirm(func() metadata.Check { return a.check(action, a.Catalog.KafkaTopicResource(t.Kafka.Name)) }).Decision.Allowed()
}

// AuthorizedOperations returns Kafka's bit field of the operations that the user may perform on a topic or the cluster.
func (a *Access) AuthorizedOperations(r metadata.Resource) int32 {
	return a.Catalog.AuthorizedOperations(a.Subject(), r)
}

// Topics yields the topics on which an action is allowed.
func (a *Access) Topics(action metadata.Action) iter.Seq[*metadata.Topic] {
	return func(yield func(*metadata.Topic) bool) {
		who := a.Subject()
		who.Cache = nil // a listing would evict the topics that the connection uses
		for t := range a.Catalog.Topics() {
			if a.Catalog.Authorize(who, action, metadata.TopicResource(t)).Allowed() && !yield(t) {
				return
			}
		}
	}
}

// Topic finds a topic by its Kafka name and authorizes an action. Once there are ACLs, a denial does not reveal whether the topic exists.
func (a *Access) Topic(name string, action metadata.Action) (*metadata.Topic, error) {
	var r metadata.Resource
	t := a.Catalog.KafkaTopic(name)
	switch {
	case t != nil:
		r = metadata.TopicResource(t)
	case a.HasACLs():
		r = a.Catalog.KafkaTopicResource(name)
	default:
		return nil, errNoTopic
	}
	check := a.check(action, r)
	switch allowed := check.Decision.Allowed(); {
	case allowed && t == nil:
		return nil, errNoTopic
	case !allowed && !a.synced:
		a.SyncCatalog()
		return a.Topic(name, action)
	}
	if err := a.enforce(check); err != nil {
		return nil, err
	}
	return t, nil
}

// ClusterACLAllows reports whether an ACL allows an operation on the cluster. In Kafka, that takes the place of some checks on topics and
// groups, whatever their own ACLs say.
func (a *Access) ClusterACLAllows(op acl.Operation) bool {
	return a.HasACLs() && a.check(metadata.Action{Operation: op}, metadata.ClusterResource()).Decision.Reason == metadata.ByACL
}

// TopicOrCluster is [Access.Topic] for a request that an ACL for op on the cluster also allows.
func (a *Access) TopicOrCluster(name string, action metadata.Action, op acl.Operation) (*metadata.Topic, error) {
	if a.HasACLs() && !a.May(action, a.Catalog.KafkaTopicResource(name)) {
		if a.SyncCatalog(); a.ClusterACLAllows(op) {
			if t := a.Catalog.KafkaTopic(name); t != nil {
				return t, nil
			}
			return nil, errNoTopic
		}
	}
	return a.Topic(name, action)
}

// AuthorizeCreate checks that the user may create a topic with a Kafka name.
func (a *Access) AuthorizeCreate(name string) error {
	return a.enforce(a.confirm(func() metadata.Check {
		return metadata.Check{
			Action: metadata.ActionOf(acl.Topic, acl.Create), Resource: a.Catalog.KafkaTopicResource(name),
			Decision: a.Catalog.AuthorizeCreate(a.Subject(), name),
		}
	}))
}

// AuthorizeProducerID checks that the user may get a producer id without a transactional id.
func (a *Access) AuthorizeProducerID() error {
	return a.enforce(a.confirm(func() metadata.Check { return a.Catalog.CheckProducerID(a.Subject()) }))
}

func transactionResource(id string) acl.Resource { return metadata.TransactionResource(id).Resource }

// ErrInvalidKafkaName refuses a name that no topic can have.
var ErrInvalidKafkaName = command.Refusef(wire.ErrInvalidTopicName,
	"a topic name has 1 to 249 of the characters a-z, A-Z, 0-9, '.', '_' and '-', and is not \".\" or \"..\"")

// FindTopic is [Access.CurrentTopic], but refuses a name that no topic can have.
func (a *Access) FindTopic(name string, action metadata.Action) (*metadata.Topic, error) {
	if !metadata.ValidKafkaName(name) {
		if _, err := a.Topic(name, action); errors.Is(err, wire.ErrUnauthorized) {
			return nil, err
		}
		return nil, ErrInvalidKafkaName
	}
	return a.CurrentTopic(name, action)
}

// CurrentTopic is [Access.Topic], but catches up with the metadata leader before it reports a topic as unknown. librdkafka fails the
// queued records of such a topic, and admin clients take the answer as final.
func (a *Access) CurrentTopic(name string, action metadata.Action) (*metadata.Topic, error) {
	if a.Catalog.KafkaTopic(name) == nil && !a.SyncCatalog() {
		return nil, wire.ErrTransientNotAccepted
	}
	return a.Topic(name, action)
}

// MayCreate reports whether the user may create a topic with a Kafka name.
func (a *Access) MayCreate(name string) bool {
	return a.Catalog.AuthorizeCreate(a.Subject(), name).Allowed()
}

package apply

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/auth/credential"
	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/ops/spec"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/state/topicconfig"
	"github.com/whippetmq/whippet/wire"
)

// File is what a cluster should have. The lists keep the order of the text, and have no duplicates.
type File struct {
	Streams []string
	Topics  []Topic
	Queues  []Queue
	Users   []User
	// Groups are those that tokens name. They have only ACLs.
	Groups []User
}

// Principals returns the users and the groups.
func (f *File) Principals() []User { return slices.Concat(f.Users, f.Groups) }

// Topic is a topic, by its Kafka name.
type Topic struct {
	Name string
	// Partitions and Replicas are 0 if the file leaves them to the cluster.
	Partitions, Replicas uint32
	Configs              spec.Configs
}

// Queue is a queue on one or more topics, which have Kafka names.
type Queue struct {
	Name    string
	Topics  []string
	Configs spec.Configs
}

// DeadLetter returns a Kafka name, STREAM/TOPIC, or "".
func (q Queue) DeadLetter() string { return q.Configs[wire.QueueDeadLetterTopic] }

// User is a user with its ACLs and quotas. The name * stands for every user.
type User struct {
	Name string
	// Password is zero for an external user.
	Password PasswordSource
	ACLs     []wire.ACL
	Quotas   []quota.Change

	IsGroup bool
}

// PasswordSource names an environment variable or a file.
type PasswordSource struct{ Env, File string }

func (u User) principal() string {
	if u.IsGroup {
		return acl.GroupPrefix + u.Name
	}
	return acl.UserPrefix + u.Name
}

// Parse reads a TOML document in UTF-8, and validates it as far as that is possible without a cluster. The error names the line.
func Parse(text []byte) (*File, error) {
	root, err := parseDocument(text)
	if err != nil {
		return nil, err
	}
	streams := root.field("streams")
	topics := root.field("topics")
	queues := root.field("queues")
	users := root.field("users")
	groups := root.field("groups")
	root.refuseOtherKeys()
	f := &File{Streams: distinct(streams.names())}
	for _, name := range f.Streams {
		if wire.ValidateName(name) != nil {
			streams.failf("a name must be 1 to 255 bytes of UTF-8, not %.100q", name)
		}
	}
	for _, n := range topics.entries() {
		f.Topics = append(f.Topics, parseTopic(n))
	}
	for _, n := range queues.entries() {
		f.Queues = append(f.Queues, parseQueue(n))
	}
	remainingACLs := acl.MaxBindings
	for _, n := range users.entries() {
		u := parseUser(n, remainingACLs)
		remainingACLs -= len(u.ACLs)
		f.Users = append(f.Users, u)
	}
	for _, n := range groups.entries() {
		g := parseGroup(n, remainingACLs)
		remainingACLs -= len(g.ACLs)
		f.Groups = append(f.Groups, g)
	}
	switch {
	case root.doc.err != nil:
		return nil, root.doc.err
	case len(f.Streams)+len(f.Topics)+len(f.Queues)+len(f.Principals()) == 0: // as when the program that generates it has failed
		return nil, errors.New("the file lists no streams, topics, queues or users")
	}
	return f, nil
}

func parseTopic(n *node) Topic {
	t := Topic{
		Name:       n.key,
		Partitions: orZero(n.field("partitions"), parseCount),
		Replicas:   orZero(n.field("replicas", "replication_factor"), parseCount),
		Configs:    spec.Configs{},
	}
	durability := n.field("durability")
	for _, c := range n.field("configs").entries() {
		text := c.scalar()
		c.check(t.Configs.Set(c.key, text))
		c.check(topicconfig.Check(spec.Config(c.key, text)))
		if len(text) > maxConfigValue {
			c.failf("the value exceeds %d bytes", maxConfigValue)
		}
	}
	if caching := optional(durability, parseDurability); caching != nil {
		if _, twice := t.Configs[wire.OptWriteCaching]; twice {
			durability.failf("the same setting as the config %s: give only one", wire.OptWriteCaching)
		}
		t.Configs[wire.OptWriteCaching] = strconv.FormatBool(*caching)
	}
	n.check(topicconfig.CheckDurability(topicconfig.Overrides(t.Configs), nil))
	n.refuseOtherKeys()
	n.check(checkTopicName(t.Name))
	return t
}

// parseDurability returns the value of write.caching that a durability stands for.
func parseDurability(text string) (caching bool, err error) {
	switch units.Keyword(text) {
	case wire.DurabilityPersisted.String():
		return false, nil
	case wire.DurabilityReplicated.String():
		return true, nil
	}
	return false, fmt.Errorf("expected persisted or replicated, not %.100q", text)
}

// maxConfigValue is the length of the longest value that reads back as it was set.
const maxConfigValue = 255

func checkTopicName(name string) error {
	if !metadata.ValidKafkaName(name) || metadata.ReservedKafkaName(name) {
		return fmt.Errorf("%.100q is not a valid topic name: use 1 to 249 of the characters a-z, A-Z, 0-9, '.', '_' and '-', "+
			"and no name of Kafka's internal topics", name)
	}
	return nil
}

func parseQueue(n *node) Queue {
	q := Queue{Name: n.key, Topics: distinct(n.field("topics").names())}
	q.Configs = spec.Queue{
		Lock:          optional(n.field("lock_duration"), units.ParseInterval),
		MaxDeliveries: optional(n.field("max_deliveries"), parseCount),
		Backoff:       optional(n.field("backoff"), units.ParseInterval),
		MaxBackoff:    optional(n.field("max_backoff"), units.ParseInterval),
		DeadLetter:    optional(n.field("dead_letter"), parseText),
		OrderByKey:    optional(n.field("order_by_key"), units.ParseBool),
		HoldRetention: optional(n.field("hold_retention"), units.ParseBool),
		MaxLocks:      optional(n.field("max_locks"), parseCount),
		AllowDelays:   optional(n.field("allow_delays"), units.ParseBool),
	}.Configs(optional(n.field("start"), parseText))
	for _, c := range n.field("configs").entries() {
		c.check(q.Configs.Set(c.key, orZero(c, parseText)))
	}
	n.refuseOtherKeys()
	n.check(metadata.ValidateQueueName(q.Name))
	if len(q.Topics) == 0 {
		n.failf(`name its topics, as in topics = ["orders"]`)
	}
	for _, name := range q.Topics {
		n.check(checkTopicName(name))
	}
	_, err := (&metadata.Queue{Native: true}).WithConfigs(q.Configs)
	n.check(err)
	return q
}

func parseUser(n *node, maxACLs int) User {
	u := User{Name: n.key}
	u.Password = PasswordSource{Env: orZero(n.field("password_env"), parseText), File: orZero(n.field("password_file"), parseText)}
	quotas := n.field("quotas")
	acls := n.field("acls")
	n.refuseOtherKeys()
	hasPassword := u.Password != PasswordSource{}
	switch {
	case !credential.ValidExternalName(u.Name):
		n.failf("a user's name must be 1 to %d bytes of UTF-8", credential.MaxExternalName)
	case strings.HasPrefix(u.Name, acl.UserPrefix):
		n.failf("write the name without %s", acl.UserPrefix)
	case u.Name == acl.Wildcard && (hasPassword || quotas != nil):
		n.failf("* stands for every user, and takes only ACLs")
	case hasPassword && !credential.ValidUsername(u.Name):
		n.failf("the name of a user with a password must be %d to %d bytes", credential.MinUsername, credential.MaxUsername)
	case u.Password.Env != "" && u.Password.File != "":
		n.failf("password_env and password_file are mutually exclusive")
	}
	for _, q := range quotas.entries() {
		change, err := spec.Quota(quota.Entity{User: quota.Name(u.Name)}, q.key, q.scalar())
		q.check(err)
		if slices.ContainsFunc(u.Quotas, func(c quota.Change) bool { return c.Key == change.Key }) {
			q.failf("%v is set twice", change.Key)
			break
		}
		u.Quotas = append(u.Quotas, change)
	}
	u.ACLs = parseACLs(acls, u.principal(), maxACLs)
	return u
}

func parseGroup(n *node, maxACLs int) User {
	g := User{Name: n.key, IsGroup: true}
	acls := n.field("acls")
	n.refuseOtherKeys()
	_, err := acl.NewGroups(g.Name)
	n.check(err)
	switch {
	case strings.HasPrefix(g.Name, acl.GroupPrefix):
		n.failf("write the name without %s", acl.GroupPrefix)
	case g.Name == acl.Wildcard:
		n.failf(`* is no group: for everyone, write [users."*"]`)
	}
	g.ACLs = parseACLs(acls, g.principal(), maxACLs)
	return g
}

func parseACLs(n *node, principal string, limit int) (list []wire.ACL) {
	for _, a := range n.elements() {
		list = append(list, parseACL(a, principal, limit-len(list))...)
	}
	return distinct(list)
}

// parseACL returns the ACLs of one entry, and fails if there could be more than limit.
func parseACL(n *node, principal string, limit int) []wire.ACL {
	a := spec.ACL{
		Operations:       commaSeparated(n.field("operation")),
		Producer:         orZero(n.field("producer"), units.ParseBool),
		Consumer:         orZero(n.field("consumer"), units.ParseBool),
		Topics:           n.field("topic").names(),
		Groups:           n.field("group").names(),
		TransactionalIDs: n.field("transactional_id").names(),
		Cluster:          orZero(n.field("cluster"), units.ParseBool),
		Pattern:          orZero(n.field("pattern", "resource_pattern_type"), parseText),
	}
	hosts := commaSeparated(n.field("host"))
	if orZero(n.field("deny"), units.ParseBool) {
		a.DenyPrincipals = []string{principal}
		a.DenyHosts = hosts
	} else {
		a.AllowPrincipals = []string{principal}
		a.AllowHosts = hosts
	}
	n.refuseOtherKeys()
	resources := max(len(a.Topics)+len(a.Groups)+len(a.TransactionalIDs), 1)
	if float64(resources)*float64(max(len(hosts), 1))*float64(max(len(a.Operations), 1)) > float64(limit) {
		n.failf("a cluster can have at most %d ACLs", acl.MaxBindings)
	}
	if n.doc.err != nil {
		return nil
	}
	list, err := a.Bindings()
	if err != nil {
		n.failf("%s", flagName.ReplaceAllStringFunc(err.Error(), flagToKey.Replace))
	}
	return list
}

var (
	flagName  = regexp.MustCompile(`\B--[a-z][a-z-]+`)
	flagToKey = strings.NewReplacer("--", "", "-", "_")
)

// commaSeparated is names for a flag that takes a list. An empty list of hosts must not turn into all hosts.
func commaSeparated(n *node) []string {
	if n == nil {
		return nil
	}
	list := strings.Split(strings.Join(n.names(), ","), ",")
	for i := range list {
		list[i] = strings.TrimSpace(list[i])
	}
	return list
}

func parseCount(text string) (uint32, error) {
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 1 {
		return 0, fmt.Errorf("expected a positive whole number, not %.100q", text)
	}
	return uint32(n), nil
}

// parseText refuses the empty string, which a template leaves in place of an unset variable.
func parseText(text string) (string, error) {
	if strings.TrimSpace(text) == "" {
		return "", errors.New("the value is empty")
	}
	return text, nil
}

// distinct removes the repeated elements of a list, and keeps its order.
func distinct[T comparable](list []T) []T {
	seen := make(map[T]bool, len(list))
	return slices.DeleteFunc(list, func(element T) bool {
		repeated := seen[element]
		seen[element] = true
		return repeated
	})
}

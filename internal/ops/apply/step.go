package apply

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/wire"
)

// Action is the kind of a step.
type Action string

// The actions. A plan has streams, topics, users, denies, allows, quotas, queues and pruning in that order: a topic goes into its stream
// only if that exists, a queue needs its topics, and a client must get its new ACLs before it loses the old ones.
const (
	CreateStream Action = "create_stream"
	CreateTopic  Action = "create_topic"
	UpdateTopic  Action = "update_topic"
	CreateUser   Action = "create_user"
	AddACLs      Action = "add_acls"
	SetQuotas    Action = "set_quotas"
	UpdateQueue  Action = "update_queue"
	CreateQueue  Action = "create_queue"
	RemoveACLs   Action = "remove_acls"
)

// Step is one request, which takes effect completely or not at all. Its JSON form is part of the CLI's output.
type Step struct {
	Action Action `json:"action"`
	// Name is that of the stream, topic, user or queue.
	Name string `json:"name,omitempty"`
	// Topics are the one topic of CreateQueue, or all that UpdateQueue affects.
	Topics []string `json:"topics,omitempty"`
	// Partitions and Replicas are 0 for the cluster's defaults.
	Partitions uint32 `json:"partitions,omitempty"`
	Replicas   uint32 `json:"replicas,omitempty"`
	// Set has the new configs or quotas, and Previous the values that they replace.
	Set      map[string]string `json:"set,omitempty"`
	Previous map[string]string `json:"previous,omitempty"`

	Password PasswordSource `json:"-"`
	ACLs     []wire.ACL     `json:"-"`
	Quotas   []quota.Change `json:"-"`
}

// String names the action and its object, as in "create topic orders".
func (s Step) String() string {
	switch s.Action {
	case AddACLs:
		return "add ACLs"
	case RemoveACLs:
		return "remove ACLs"
	case SetQuotas:
		return "set quotas of user " + s.Name
	case CreateQueue, UpdateQueue:
		return fmt.Sprintf("%s %s on %s", strings.ReplaceAll(string(s.Action), "_", " "), s.Name, strings.Join(s.Topics, ", "))
	}
	return strings.ReplaceAll(string(s.Action), "_", " ") + " " + s.Name
}

// Changes is the number of changes that the step counts as: one, or one for each ACL.
func (s Step) Changes() int { return max(len(s.ACLs), 1) }

// Lines describes each of those changes.
func (s Step) Lines() (lines []string) {
	for _, a := range s.ACLs {
		lines = append(lines, strings.TrimSuffix(s.String(), "s")+": "+describeACL(a))
	}
	if lines != nil {
		return lines
	}
	var details []string
	if s.Partitions > 0 {
		details = append(details, fmt.Sprint("partitions=", s.Partitions))
	}
	if s.Replicas > 0 {
		details = append(details, fmt.Sprint("replicas=", s.Replicas))
	}
	details = append(details, describeValues(s.Set, s.Previous)...)
	if len(details) == 0 {
		return []string{s.String()}
	}
	return []string{s.String() + ": " + strings.Join(details, ", ")}
}

// describeValues returns KEY=VALUE for each value, sorted by key. previous may be nil.
func describeValues(values, previous map[string]string) (texts []string) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		text := key + "=" + values[key]
		if previous[key] != "" {
			text += " (was " + previous[key] + ")"
		}
		texts = append(texts, text)
	}
	return texts
}

// describeACL uses the words of the file, as in "allow User:billing read on topic orders".
func describeACL(a wire.ACL) string {
	word := func(constant string) string { return strings.ReplaceAll(strings.ToLower(constant), "_", "-") }
	text := fmt.Sprintf("%s %s %s on %s", word(a.Permission), a.Principal, word(a.Operation), word(a.ResourceType))
	if a.PatternType == acl.Prefixed.String() {
		text += " prefix"
	}
	if a.ResourceType != acl.Cluster.String() {
		text += " " + a.Name
	}
	if a.Host != acl.Wildcard {
		text += " from " + a.Host
	}
	return text
}

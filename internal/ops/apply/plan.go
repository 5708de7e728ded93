package apply

import (
	"fmt"
	"strings"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// State is what a cluster has of the objects that a file names. An absent entry means that the object is known not to exist.
type State struct {
	Nodes   int
	Streams map[string]bool
	// Topics has the file's topics with their configs, and those that its queues name, under the names that the file uses.
	Topics map[string]*wire.KafkaTopic
	// Queues has an entry for each queue and topic.
	Queues []wire.QueueStatus
	// Groups has the Kafka consumer groups that have the name of one of the file's queues.
	Groups map[string]bool
	Users  []wire.User
	ACLs   []wire.ACL
	Quotas []wire.Quota
	// HasPermissions has the file's users that have Iggy's permissions, which a file cannot list.
	HasPermissions map[string]bool
	// ACLMirrors names the mirrors that copy ACLs, unless MirrorsUnknown is set.
	ACLMirrors     []string
	MirrorsUnknown bool
}

// Plan is the difference between a file and a cluster.
type Plan struct {
	Steps []Step
	// Conflicts are the differences that no step may resolve. A plan that has any must not be executed.
	Conflicts []string
	// Unlisted names the configs and ACLs that the file's objects have and keep, although the file does not list them.
	Unlisted []string
	// Others names the queues, users and states of users that stay, although the file lacks them.
	Others   []string
	Warnings []string
	// Problems say which of the file's objects do not work. While there are any, the cluster does not match the file.
	Problems []string
}

// Changes is the sum of [Step.Changes].
func (p *Plan) Changes() (n int) {
	for _, s := range p.Steps {
		n += s.Changes()
	}
	return n
}

type planner struct {
	Plan

	state *State
	// streams and topics are those that the file lists.
	streams, topics map[string]bool
	// deadLetterProblems is by queue.
	deadLetterProblems map[string]string
}

// NewPlan returns the steps that make a cluster match a file. pruneACLs also removes the unlisted allow ACLs of the file's users.
func NewPlan(f *File, state *State, pruneACLs bool) *Plan {
	p := &planner{state: state, streams: map[string]bool{}, topics: map[string]bool{}}
	for _, name := range f.Streams {
		p.streams[name] = true
		if !state.Streams[name] {
			p.add(Step{Action: CreateStream, Name: name})
		}
	}
	for _, t := range f.Topics {
		p.topics[t.Name] = true
		p.planTopic(t)
	}
	p.planUsers(f.Users)
	p.planACLs(f.Principals())
	p.planQuotas(f.Users)
	p.planQueues(f.Queues)
	p.planUnlistedACLs(f.Principals(), pruneACLs)
	p.noteOtherQueues(f)
	p.noteOtherUsers(f.Principals())
	p.noteUserState(f.Users)
	return &p.Plan
}

func (p *planner) add(s Step) { p.Steps = append(p.Steps, s) }

func (p *planner) conflictf(format string, args ...any) {
	p.Conflicts = append(p.Conflicts, fmt.Sprintf(format, args...))
}

func (p *planner) warnf(format string, args ...any) {
	p.Warnings = append(p.Warnings, fmt.Sprintf(format, args...))
}

func (p *planner) noteUnlisted(object string, configs map[string]string) {
	if len(configs) > 0 {
		p.Unlisted = append(p.Unlisted, object+": "+strings.Join(describeValues(configs, nil), ", "))
	}
}

// checkUnmanaged records a conflict if a mirror or the schema registry manages a topic.
func (p *planner) checkUnmanaged(name string) bool {
	switch t := p.state.Topics[name]; {
	case name == metadata.SchemasTopic, t != nil && t.Name == metadata.SchemasTopic:
		p.conflictf("topic %s belongs to the schema registry: remove it from the file", name)
	case t != nil && t.Mirror != "" && t.MirrorState != wire.MirrorPromoted:
		p.conflictf(`topic %s belongs to the mirror %s: remove it from the file, or end its mirroring with "whippet mirror promote"`,
			name, t.Mirror)
	default:
		return true
	}
	return false
}

func (p *planner) planTopic(t Topic) {
	if !p.checkUnmanaged(t.Name) {
		return
	}
	existing := p.state.Topics[t.Name]
	if existing == nil {
		p.add(Step{Action: CreateTopic, Name: t.Name, Partitions: t.Partitions, Replicas: t.Replicas, Set: t.Configs})
		return
	}
	p.compareCounts(t, existing)
	current := map[string]string{}
	unlisted := map[string]string{}
	for _, c := range existing.Configs {
		if c.Name == metadata.WriteCaching && !c.Effective {
			continue // older nodes still cache writes, so the value is no promise
		}
		if _, listed := t.Configs[c.Name]; listed {
			current[c.Name] = c.Value
		} else if c.Explicit && c.Value != c.Default { // a topic stores the node's defaults like its own configs
			unlisted[c.Name] = c.Value
		}
	}
	p.noteUnlisted("topic "+t.Name, unlisted)
	if step := update(UpdateTopic, t.Name, t.Configs, current); len(step.Set) > 0 {
		p.add(step)
	}
}

func (p *planner) compareCounts(t Topic, existing *wire.KafkaTopic) {
	switch have := existing.PartitionsCount; {
	case t.Partitions > have:
		p.conflictf(`topic %s has partitions=%d, and the file has %d: run "whippet topic add-partitions %[1]s --num %[4]d", `+
			"which moves keys to other partitions", t.Name, have, t.Partitions, t.Partitions-have)
	case t.Partitions != 0 && t.Partitions < have:
		p.conflictf(`topic %s has partitions=%d, and the file has %d: correct the file, or delete the topic and its records with `+
			`"whippet topic delete %[1]s"`, t.Name, have, t.Partitions)
	}
	// A single node stands in for any cluster: it accepts every replication factor, and reports 1.
	if t.Replicas != 0 && t.Replicas != existing.ReplicationFactor && p.state.Nodes > 1 {
		p.conflictf(`topic %s has replicas=%d, and the file has %d: run "whippet topic alter-config %[1]s --replication-factor %[3]d"`,
			t.Name, existing.ReplicationFactor, t.Replicas)
	}
}

// update returns a step that sets the wanted values that differ from the current ones.
func update(action Action, name string, wanted, current map[string]string) Step {
	s := Step{Action: action, Name: name, Set: map[string]string{}, Previous: map[string]string{}}
	for key, value := range wanted {
		old, exists := current[key]
		if exists && old == value {
			continue
		}
		s.Set[key] = value
		if exists {
			s.Previous[key] = old
		}
	}
	return s
}

package apply

import (
	"maps"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

func (p *planner) planQueues(queues []Queue) {
	p.deadLetterProblems = DeadLetterProblems(p.state.Queues)
	byName := map[string][]wire.QueueStatus{}
	for _, s := range p.state.Queues {
		byName[s.Name] = append(byName[s.Name], s)
	}
	for _, q := range queues {
		p.checkQueueTopics(q, byName[q.Name])
		if p.state.Groups[q.Name] {
			p.conflictf(`queue %s has the name of a consumer group: rename it in the file, or use "whippet group delete"`, q.Name)
		}
		p.planQueue(q, byName[q.Name])
	}
}

func (p *planner) checkQueueTopics(q Queue, existing []wire.QueueStatus) {
	for _, name := range q.Topics {
		p.checkQueueTopic(q, name)
	}
	deadLetter := q.DeadLetter()
	if deadLetter != "" {
		p.checkQueueTopic(q, deadLetter)
	} else if len(existing) > 0 { // an unlisted setting stays
		deadLetter = existing[0].Configs[wire.QueueDeadLetterTopic]
	}
	isDeadLetter := func(name string) bool {
		t := p.state.Topics[name]
		return name == p.kafkaName(deadLetter) || t != nil && t.Stream+"/"+t.Topic == deadLetter
	}
	if slices.ContainsFunc(q.Topics, isDeadLetter) {
		p.conflictf("queue %s cannot consume its own dead-letter topic %s: correct the file", q.Name, deadLetter)
	}
}

func (p *planner) checkQueueTopic(q Queue, name string) {
	if p.checkUnmanaged(name) && p.kafkaName(name) == "" {
		p.conflictf("queue %s needs the topic %s, which does not exist: add it to the file", q.Name, name)
	}
}

// kafkaName resolves a Kafka name or STREAM/TOPIC as it will be once the file's topics exist. It returns "" for no topic.
func (p *planner) kafkaName(name string) string {
	if t := p.state.Topics[name]; t != nil {
		return t.Name
	}
	stream, topic, isPath := strings.Cut(name, "/")
	if isPath && (p.streams[stream] || p.state.Streams[stream] || stream == metadata.KafkaStream) {
		name = metadata.NaturalKafkaName(stream, topic)
	}
	if p.topics[name] && p.state.Topics[name] == nil {
		return name
	}
	return ""
}

// planQueue changes the settings first, because a topic can join a queue only with the settings that its other topics have.
func (p *planner) planQueue(q Queue, existing []wire.QueueStatus) {
	unlisted := map[topicID]string{}
	for _, s := range existing {
		unlisted[topicID{s.StreamID, s.TopicID}] = s.Stream + "/" + s.Topic
	}
	var present, missing []string
	for _, name := range q.Topics {
		if t := p.state.Topics[name]; t != nil && unlisted[topicID{t.StreamID, t.TopicID}] != "" {
			delete(unlisted, topicID{t.StreamID, t.TopicID})
			present = append(present, name)
		} else {
			missing = append(missing, name)
		}
	}
	if len(existing) > 0 {
		step := p.compareSettings(q, existing[0].Configs, len(missing) > 0)
		step.Topics = present
		p.planDeadLetterRepair(q, &step, len(unlisted) == 0)
		switch {
		case len(step.Set) == 0:
		case len(unlisted) > 0:
			p.conflictf(`queue %s also consumes %s, which would get %s too: list all of its topics, or use "whippet queue update"`, q.Name,
				strings.Join(slices.Sorted(maps.Values(unlisted)), ", "), strings.Join(describeValues(step.Set, step.Previous), ", "))
		default:
			p.add(step)
		}
	}
	for _, name := range missing {
		p.add(Step{Action: CreateQueue, Name: q.Name, Topics: []string{name}, Set: q.Configs})
	}
}

// DeadLetterProblems says why queues cannot send dead letters, by their name.
func DeadLetterProblems(queues []wire.QueueStatus) map[string]string {
	problems := map[string]string{}
	for _, q := range queues {
		for _, partition := range q.Partitions {
			if strings.HasPrefix(partition.Problem, metadata.DeadLetterProblem) {
				problems[q.Name] = partition.Problem
			}
		}
	}
	return problems
}

// planDeadLetterRepair has a queue's update set the dead-letter topic again if the queue lacks the permissions for it. It is then written
// with those of the user who applies the file, so the file must list it, and all topics of the queue.
func (p *planner) planDeadLetterRepair(q Queue, update *Step, listsAllTopics bool) {
	problem := p.deadLetterProblems[q.Name]
	if problem == "" {
		return
	}
	p.Problems = append(p.Problems, "queue "+q.Name+" "+problem)
	repairable := strings.Contains(problem, metadata.DeadLetterRemedy)
	if repairable && q.DeadLetter() != "" && listsAllTopics && update.Set != nil {
		update.Set[wire.QueueDeadLetterTopic] = q.DeadLetter()
	}
}

// compareSettings returns the update of an existing queue. Its start matters only if the queue gets a new topic.
func (p *planner) compareSettings(q Queue, current map[string]string, getsTopic bool) Step {
	after, err := (&metadata.Queue{Native: true, Configs: current}).WithConfigs(q.Configs)
	if err != nil {
		p.conflictf("queue %s: %v: list both settings in the file", q.Name, err)
		return Step{}
	}
	wanted := map[string]string{}
	unlisted := map[string]string{}
	for _, c := range metadata.QueueConfigs {
		value, _ := c.Value(after)
		switch _, listed := q.Configs[c.Name]; {
		case c.Name == wire.QueueStart && !getsTopic:
		case listed:
			wanted[c.Name] = value
		case value != c.Default(after):
			unlisted[c.Name] = value
		}
	}
	p.noteUnlisted("queue "+q.Name, unlisted)
	return update(UpdateQueue, q.Name, wanted, current)
}

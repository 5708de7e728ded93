package apijson

import "github.com/whippetmq/whippet/wire"

// Diagnosis is one kind of problem, with the objects that have it.
type Diagnosis struct {
	Kind     string     `json:"kind"`
	Severity string     `json:"severity"`
	Summary  string     `json:"summary"`
	Count    uint32     `json:"count"`
	Affected []Affected `json:"affected"`
}

// Affected is one case of a Diagnosis.
type Affected struct {
	Text      string  `json:"text"`
	NextStep  string  `json:"next_step"`
	Since     *uint64 `json:"since"`
	Node      string  `json:"node,omitempty"`
	Topic     string  `json:"topic,omitempty"`
	StreamID  *uint32 `json:"stream_id,omitempty"`
	TopicID   *uint32 `json:"topic_id,omitempty"`
	Partition *uint32 `json:"partition_id,omitempty"`
	Offset    *uint64 `json:"offset,omitempty"`
	Group     string  `json:"group,omitempty"`
	IggyGroup string  `json:"iggy_group,omitempty"`
	Queue     string  `json:"queue,omitempty"`
	Mirror    string  `json:"mirror,omitempty"`
	User      string  `json:"user,omitempty"`

	Commands []AdvisedCommand `json:"commands,omitempty"`
}

// AdvisedCommand is a command in the text or the next step of an Affected.
type AdvisedCommand struct {
	Args           []string `json:"args"`
	CanLoseRecords bool     `json:"can_lose_records"`
}

func diagnosisOf(d *wire.Diagnosis) Diagnosis {
	v := Diagnosis{d.Kind, "warning", d.Summary, d.Count, each(d.Affected, affectedOf)}
	if d.Failure {
		v.Severity = "failure"
	}
	return v
}

func affectedOf(a *wire.Affected) Affected {
	v := Affected{
		Text: a.Text, NextStep: a.NextStep, Node: a.Node, Topic: a.Topic, Partition: a.Partition, Offset: a.Offset,
		Group: a.Group, IggyGroup: a.IggyGroup, Queue: a.Queue, Mirror: a.Mirror, User: a.User,
	}
	for _, c := range a.Commands() {
		v.Commands = append(v.Commands, AdvisedCommand(c))
	}
	if a.Since != 0 {
		v.Since = &a.Since
	}
	if a.Topic != "" {
		v.StreamID, v.TopicID = &a.StreamID, &a.TopicID
	}
	return v
}

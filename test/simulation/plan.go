package simulation

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/whippetmq/whippet/internal/base/scale"
	"github.com/whippetmq/whippet/test/simulation/model"
)

// Plan is everything that a run does. It is plain data, so it can be saved, edited and shrunk.
type Plan struct {
	Note      string `json:",omitzero"` // for readers of a saved plan
	Seed      uint64 // of network delays, node settings and keys
	Cluster   Cluster
	Network   Network  `json:",omitzero"`
	Mirror    *Mirror  `json:",omitzero"`
	Tiering   *Tiering `json:",omitzero"`
	Queue     *Queue   `json:",omitzero"`
	Topics    []Topic
	Workloads []Workload
	Steps     []Step
	// Outage begins when the cluster has calmed down after the steps, unless one of their faults stays.
	Outage *Step `json:",omitzero"`
	// WithinGuarantees makes steps leave out damage that the cluster need not survive. No fault then excuses a loss or a stall.
	WithinGuarantees bool `json:",omitzero"`
	// Incident, if set, is a row of the table incidents, which runs after the final reads.
	Incident string `json:",omitzero"`
	// DiskRemedy, if set, must free the disks that fill up after the final reads: delete, purge, trim or retention.
	DiskRemedy string `json:",omitzero"`
	// TableBurst, if set, runs after the final reads.
	TableBurst *TableBurst `json:",omitzero"`
	// Backfill, if set, runs after the final reads. It needs a Scale.
	Backfill *Backfill `json:",omitzero"`
	// CreationBurst creates more partitions than a node has memory for, after the final reads.
	CreationBurst bool `json:",omitzero"`
	// Scale reduces the limits of all nodes: 1 = small tables, 2 = also short expiry of producers, transactional ids and offsets.
	Scale scale.Level `json:",omitzero"`
}

// Cluster is the topology at the start, and the settings that all nodes share.
type Cluster struct {
	Nodes        int
	Founders     int    `json:",omitzero"` // listed in cluster.nodes; the others join. 0 = the first node starts alone
	Version      uint16 `json:",omitzero"` // an older cluster version, from which the nodes are upgraded before the steps
	Zones        int    `json:",omitzero"`
	Encrypted    bool   `json:",omitzero"`
	SmallMemory  bool   `json:",omitzero"`
	NoForwarding bool   `json:",omitzero"`
	Skew         Millis `json:",omitzero"` // of all wall clocks, until the first phase begins
	ShutdownWait Millis `json:",omitzero"` // cluster.shutdown_wait, which applies to the graceful stops of all rows
	AddressCache Millis `json:",omitzero"` // cluster.address_cache_time

	// FollowerFetch sets kafka.follower_fetch, and gives Kafka's consumers a rack. It needs Zones.
	FollowerFetch bool `json:",omitzero"`
	// Forwarded puts all clients into cluster.forwarded_networks.
	Forwarded bool `json:",omitzero"`
}

// Mirror makes the cluster copy mirrorTopics from a scripted Kafka cluster.
type Mirror struct {
	Late      bool   `json:",omitzero"` // a step creates it, or else the operator after the recovery
	ReadOnly  bool   `json:",omitzero"` // it forwards no writes
	OldSource bool   `json:",omitzero"` // Kafka 2.4, which has no topic ids
	Limited   bool   `json:",omitzero"` // see limitSource
	Prefix    string `json:",omitzero"` // of the topics' names
	Delay     Millis `json:",omitzero"` // of the source's answers about group offsets, and of its fetches of a partition 1
}

// Tiering gives the cluster an object store, which all topics use that are not compacted.
type Tiering struct {
	Late     bool   `json:",omitzero"` // a step enables it, or else the operator after the recovery
	LocalAge Millis `json:",omitzero"` // local.retention.ms
	Latency  Millis `json:",omitzero"` // of the store
}

// Topic is a topic that exists for the whole run.
type Topic struct {
	Partitions int
	Factor     int           `json:",omitzero"` // 0 = the default
	Cleanup    model.Cleanup `json:",omitzero"`
	Persisted  bool          `json:",omitzero"` // its creator asks for flushes, so it is durable before an upgrade too
	Caching    bool          `json:",omitzero"` // it begins with write.caching
	Compressed bool          `json:",omitzero"`
	Expiry     Millis        `json:",omitzero"` // with the cleanup by age; 0 = a day
}

// Queue is a work queue on the first topic.
type Queue struct {
	Ordered       bool `json:",omitzero"` // by key
	DeadLetters   bool `json:",omitzero"` // it has a dead-letter topic, and a low delivery limit
	HoldRetention bool `json:",omitzero"`
	MaxLocks      int  `json:",omitzero"` // 0 = the default
	// Delays gives some of the topic's messages a delivery time. It needs DeadLetters and HoldRetention.
	Delays bool `json:",omitzero"`
	// Year lets 400 days pass for the scheduled messages of another queue, after the final reads.
	Year bool `json:",omitzero"`
}

// TableBurst fills a third of each disk with a compacted table, and rewrites that at full speed.
type TableBurst struct {
	Partitions int
	Writers    int
	Rewrites   int
	Restart    bool `json:",omitzero"` // a node is killed at the first refused update
}

// Backfill offers the links between the nodes more than they can replicate within the producers' timeouts.
type Backfill struct {
	Partitions     int
	KafkaProducers int // without a producer id
	GoProducers    int `json:",omitzero"`
	// Unrouted makes the Go producers send through any node, which forwards.
	Unrouted bool `json:",omitzero"`
}

// Workload is a client that runs a row of the table workloads.
type Workload struct {
	Row    string
	Topic  int    // index, modulo the number of topics
	Busy   bool   `json:",omitzero"` // five times the usual rate
	Pauses Millis `json:",omitzero"` // the longest time for which it is idle, or busy between two polls
	Seed   uint32 // of its choices
}

// Step runs a row of the table actions, faults, mirrorRows, tieringRows or queueRows.
type Step struct {
	Row       string
	At        Millis   // after the start of the first phase
	Trigger   *Trigger `json:",omitzero"` // further delays the step
	Target    Role
	Mirrored  bool   `json:",omitzero"` // Topic refers to the mirror's topics
	Schemas   bool   `json:",omitzero"` // it is aimed at the schema registry's topic instead
	Topic     int    // index, modulo the number of topics
	Partition int    // modulo the number of partitions
	Lasts     Millis // ends with the first phase at the latest
	Stays     bool   `json:",omitzero"` // lasts through the second phase instead
	// PeersDown makes other nodes go down with the target of a fault that restarts it. They return so much later than the target.
	PeersDown Millis `json:",omitzero"`
	Seed      uint32 // of its choices
}

// Millis is a duration in milliseconds.
type Millis int

func (m Millis) duration() time.Duration { return time.Duration(m) * time.Millisecond }

// Trigger is the nth operation, on any node, that changes files of a kind.
type Trigger struct {
	After string `json:",omitzero"` // the step of a move, such as "promote", from which on operations count
	Files FileKind
	Nth   int
}

// Role selects the node that a step is aimed at, when the step begins.
type Role string

// The roles. One that no node has selects any node.
const (
	AnyNode        Role = "any"
	Primary        Role = "primary"  // of the step's partition
	Follower       Role = "follower" // of the step's partition
	MetadataLeader Role = "metadata leader"
	Triggering     Role = "triggering" // the node whose operation was the trigger
)

// LoadPlan reads a plan that Save has written.
func LoadPlan(file string) (Plan, error) {
	var p Plan
	text, err := os.ReadFile(file)
	if err != nil {
		return p, err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	if err = decoder.Decode(&p); err == nil {
		err = p.validate()
	}
	if err != nil {
		return p, fmt.Errorf("plan %s: %w", file, err)
	}
	return p, nil
}

func (p Plan) validate() error {
	if c := p.Cluster; c.Nodes < 1 || c.Nodes > maxNodes || c.Founders > c.Nodes {
		return fmt.Errorf("%d nodes with %d founders: want 1 to %d nodes, and no more founders", c.Nodes, c.Founders, maxNodes)
	}
	if len(p.Topics) == 0 || slices.ContainsFunc(p.Topics, func(t Topic) bool { return t.Partitions < 1 || t.Factor > p.Cluster.Nodes }) {
		return errors.New("want at least one topic, each with partitions and with no more replicas than nodes")
	}
	if slices.ContainsFunc(p.Topics, func(t Topic) bool { return t.Caching && (t.Persisted || p.Cluster.Version != 0) }) {
		return errors.New("a topic with Caching cannot be Persisted, or have an older cluster Version")
	}
	if b := p.Backfill; b != nil && (b.Partitions < 1 || p.Scale < scale.SmallTables) {
		return errors.New("a Backfill needs partitions and a Scale")
	}
	if b := p.TableBurst; b != nil && min(b.Partitions, b.Writers, b.Rewrites) < 1 {
		return errors.New("a TableBurst needs partitions, writers and rewrites")
	}
	if p.Incident != "" && findIncident(p.Incident) == nil {
		return fmt.Errorf("unknown incident %q", p.Incident)
	}
	for _, w := range p.Workloads {
		if findWorkload(w.Row) == nil {
			return fmt.Errorf("unknown workload %q", w.Row)
		} else if findWorkload(w.Row).mirrored && p.Mirror == nil {
			return fmt.Errorf("the workload %q needs a Mirror", w.Row)
		} else if findWorkload(w.Row).queued && (p.Queue == nil || w.Topic != 0) {
			return fmt.Errorf("the workload %q needs a Queue and the first topic", w.Row)
		} else if w.Row == remindersWorkload && !p.Queue.Delays {
			return fmt.Errorf("the workload %q needs a Queue with Delays", w.Row)
		}
	}
	for _, s := range p.allSteps() {
		if findRow(s.Row) == nil {
			return fmt.Errorf("unknown action or fault %q", s.Row)
		} else if s.Row == impatientStops && p.Cluster.ShutdownWait == 0 {
			return fmt.Errorf("the step %q needs a ShutdownWait", s.Row)
		} else if isQueueRow(s.Row) && p.Queue == nil {
			return fmt.Errorf("the step %q needs a Queue", s.Row)
		} else if s.Mirrored != isMirrorRow(s.Row) && !slices.Contains(rowsForMirrorTopics, s.Row) {
			return fmt.Errorf("the step %q needs Mirrored to be %t", s.Row, !s.Mirrored)
		} else if s.Mirrored && p.Mirror == nil {
			return fmt.Errorf("the step %q needs a Mirror", s.Row)
		} else if isTieringRow(s.Row) && p.Tiering == nil {
			return fmt.Errorf("the step %q needs Tiering", s.Row)
		} else if s.Schemas && !slices.Contains(rowsForSchemas, s.Row) {
			return fmt.Errorf("the step %q cannot be aimed at the schemas", s.Row)
		} else if (s.Schemas || s.Row == standbyRow.name) && !p.usesRegistry() {
			return fmt.Errorf("the step %q needs the workload %q", s.Row, schemaClients)
		}
	}
	return nil
}

func (p Plan) allSteps() []Step {
	if p.Outage == nil {
		return p.Steps
	}
	return append(slices.Clip(p.Steps), *p.Outage)
}

// Save writes the plan to a file.
func (p Plan) Save(file string) error { return os.WriteFile(file, []byte(p.String()), 0o644) }

// String returns the plan as JSON, with one line for each topic, workload and step.
func (p Plan) String() string {
	text, _ := json.Marshal(p) // it has no type that can fail
	for _, r := range [][2]string{
		{`[{`, "[\n  {"}, {`},{`, "},\n  {"}, {`,"Cluster":`, ",\n \"Cluster\":"}, {`,"Topics":`, ",\n \"Topics\":"},
		{`,"Workloads":`, ",\n \"Workloads\":"}, {`,"Steps":`, ",\n \"Steps\":"}, {`,"Outage":`, ",\n \"Outage\":"},
	} {
		text = bytes.ReplaceAll(text, []byte(r[0]), []byte(r[1]))
	}
	return string(text) + "\n"
}

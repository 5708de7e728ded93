package access

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/internal/testkit/fleet"
	"github.com/whippetmq/whippet/internal/testkit/simstore"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/wire"
)

// tourLayout has the machines of the operator and of the leaders. Machine 1 leads the metadata.
type tourLayout struct{ entry, primaries, coordinators int }

const (
	emptyMachine  = 4 // has no replica: machines 1 to 3 have them all
	doomedMachine = 5 // joins late, and is killed

	tourSessions = 16 // the size of the session table
)

// tour sends every operator command to one node of a cluster, and records what happens.
type tour struct {
	*fleet.MirrorFixture
	tourLayout

	ctx              context.Context
	operator, nobody *fleet.Raw
	objects          *simstore.Store
	links            map[int]*simstore.Link
	audits           map[int]*auditBuffer

	transcript []string
	succeeded  map[wire.Code]bool
	capture    capture
}

type auditBuffer struct{ bytes.Buffer }

func (*auditBuffer) Close() error { return nil }

func startTour(f *fleet.Fleet, layout tourLayout) *tour {
	f.KafkaOptions(1) // a mirror uses franz-go, and needs its build tag
	r := &tour{
		MirrorFixture: &fleet.MirrorFixture{Fleet: f}, tourLayout: layout, ctx: f.T.Context(), objects: simstore.New(),
		links: map[int]*simstore.Link{}, audits: map[int]*auditBuffer{}, succeeded: map[wire.Code]bool{},
		capture: capture{lines: map[string][]string{}, latest: map[wire.Code]sentCall{}},
	}
	f.Option = func(i int) fleet.Option {
		r.links[i], r.audits[i] = simstore.NewLink(r.objects), new(auditBuffer)
		return func(o *fleet.Setup) {
			fleet.WithObjectStore(r.links[i])(o)
			o.Audit = r.audits[i]
			o.WrapPeers = r.capture.tap
		}
	}
	for i := 1; i <= 3; i++ {
		r.startNode(i, fleet.Founder(i, 3))
	}
	f.Await("a ready cluster", func() bool { return f.Running[1].CheckReady() == nil })
	setup := fleet.Login(f.T, f.Running[1])
	setup.Must(&wire.CreateUser{Username: "nobody", Password: "password"}, nil)
	// The ID 0 of the root user and of the first stream would look like a missing field.
	setup.Must(&wire.CreateUser{Username: "operator", Password: "password", Permissions: wire.RootPermissions()}, nil)
	setup.Must(&wire.CreateStream{Name: "first"}, nil)
	setup.Must(&wire.InitTransactor{ID: "idle"}, nil) // creates the coordinators
	r.startNode(emptyMachine, fleet.Joining(1))
	f.AwaitReady()
	r.arrange()
	node := f.Running[r.entry]
	r.Admin, r.operator, r.nobody = f.Connect(r.entry, client.WithRouting(false)), fleet.Dial(f.T, node), fleet.Dial(f.T, node)
	r.Must(r.Admin.Login(r.ctx, "operator", "password"))
	r.operator.Login("operator", "password")
	r.nobody.Login("nobody", "password")
	return r
}

func (r *tour) startNode(i int, role func(*server.Config)) {
	r.Start(i, role, fleet.WithKafka, fleet.WithoutBalancing, func(c *server.Config) {
		c.Cluster.Rebalance, c.Cluster.MetadataVoters, c.Heartbeat.Enabled = false, "3", false
		c.Mirror.ProfilesDir, c.Cleaner.Interval, c.Tiered.RecoveryInterval = fleet.ProfilesDir, time.Second, 5*time.Second
		c.Audit.File, c.Audit.Events, c.Metadata.MaxClients = "audit.jsonl", []string{"denied", "admin"}, tourSessions
	})
	r.WriteProfile(i, fleet.SourceProfile)
}

// arrange restores the layout, and waits until all nodes know it. A group with one replica stays where it is.
func (r *tour) arrange() {
	r.T.Helper()
	s := r.Running[1]
	r.Await("the layout", func() bool {
		ctx, cancel := context.WithTimeout(r.ctx, fleet.Patience)
		defer cancel()
		done := true
		groups := maps.Collect(s.Catalog().Assignments())
		groups[metadata.MetadataRef] = s.Catalog().NodeTable().Metadata
		for ref, p := range groups {
			leader := r.coordinators
			if ref.IsPartition() {
				leader = r.primaries
			} else if ref == metadata.MetadataRef {
				leader = 1
			}
			switch {
			case p.Moving():
			case len(p.Members) == 1:
				continue
			case slices.Max(p.Members) > 2:
				r.assign(ref, 0, 1, 2)
			case !r.agreeOnLeader(ref, leader):
				_ = s.Router.TransferPartition(ctx, ref.Group(), uint64(leader)) // the next round checks it
			default:
				continue
			}
			done = false
		}
		return done
	})
}

func (r *tour) agreeOnLeader(ref metadata.GroupRef, leader int) bool {
	for i := 1; i <= emptyMachine; i++ {
		known := r.Running[i].KnownMetadataLeader()
		if ref != metadata.MetadataRef {
			known = int(r.Running[i].Router.Leader(ref.Group()).Leader)
		}
		if known != leader {
			return false
		}
	}
	return true
}

// assign starts to move a group, without an audit event.
func (r *tour) assign(ref metadata.GroupRef, voters ...uint8) {
	s := r.Running[1]
	p, _ := s.Catalog().Lookup(ref)
	m := metadata.SetTargets{Targets: []metadata.Target{{Group: ref, Epoch: p.Epoch(), Voters: voters, Preferred: voters[0], Manual: true}}}
	r.Must(s.Commit(r.ctx, metadata.OpSetTargets, m.Append(nil)))
}

// absent has values that name nothing, by the field of a request.
var absent = []struct {
	field string
	value any
}{
	{"Stream", wire.Name("none")}, {"Topic", wire.Name("none")}, {"Group", wire.Name("none")}, {"User", wire.Name("none")},
	{"TopicID", uint32(99)}, {"Partition", uint32(99)}, {"PartitionID", uint32(99)},
	{"Topic", "none"}, {"Queue", "none"}, {"Node", "none"}, {"Target", "none"}, {"ID", "none"},
}

// ask sends a command that must succeed. Before that it sends it without permissions, and with each name that it has replaced by an absent
// one. reply may be nil if there is no payload, or if it describes the node that answers. The varying fields of the reply are not compared.
func (r *tour) ask(q wire.Request, reply wire.Reply, varying ...string) {
	r.T.Helper()
	r.record(r.nobody, "without permissions", q, reply, varying)
	for _, a := range absent {
		other := reflect.New(reflect.TypeOf(q).Elem())
		other.Elem().Set(reflect.ValueOf(q).Elem())
		if field := other.Elem().FieldByName(a.field); field.IsValid() && field.Type() == reflect.TypeOf(a.value) {
			field.Set(reflect.ValueOf(a.value))
			r.record(r.operator, "with an absent "+a.field, other.Interface().(wire.Request), reply, varying)
		}
	}
	if r.succeeded[q.Code()] = r.record(r.operator, "with permissions", q, reply, varying); !r.succeeded[q.Code()] {
		r.T.Errorf("on n%d: %s", r.entry, r.transcript[len(r.transcript)-1])
	}
}

// askTwice also repeats the command, which most creations and deletions refuse.
func (r *tour) askTwice(q wire.Request, reply wire.Reply, varying ...string) {
	r.T.Helper()
	r.ask(q, reply, varying...)
	r.record(r.operator, "again", q, reply, varying)
}

func (r *tour) askInVain(q wire.Request, reply wire.Reply, varying ...string) {
	r.T.Helper()
	if r.record(r.operator, "in vain", q, reply, varying) {
		r.T.Errorf("on n%d: %s", r.entry, r.transcript[len(r.transcript)-1])
	}
}

// record adds the result of a command to the transcript, and reports whether it is a success.
func (r *tour) record(user *fleet.Raw, how string, q wire.Request, reply wire.Reply, varying []string) bool {
	r.T.Helper()
	a := user.Do(q)
	var text []byte
	var reason string
	if payload, _ := a.Payload(); reply != nil && len(payload) > 0 {
		r.Must(reply.Decode(payload))
		var err error
		text, err = json.Marshal(reply)
		r.Must(err)
		if m := refusalReason.FindSubmatch(text); m != nil {
			r.Must(json.Unmarshal(m[1], &reason))
		}
	}
	result := maskFields(string(text), append(varying, byChance)...)
	r.transcript = append(r.transcript, fmt.Sprintf("%v %s: %d %s", q.Code(), how, a.Code(), result))
	if a.Code() != 0 || reason != "" {
		body := fmt.Sprintf("%x", a.Body)
		if n := len(reason); n > 0 {
			body = strings.Replace(body, fmt.Sprintf("%x%x", binary.LittleEndian.AppendUint32(nil, uint32(n)), reason), "<reason>", 1)
		}
		r.capture.add(fmt.Sprintf("client %v -> %d [%s]", q.Code(), a.Header.Status, body))
		return false
	}
	if command.EffectOf(q) != command.Read {
		r.arrange()
	}
	return true
}

// refusalReason matches the ways in which a reply, as JSON, has the reason of a refusal.
var refusalReason = regexp.MustCompile(`(?:"Refusal"|"(?:Code|Status|Aborted|Deleted)":(?:[1-9]\d*|false),"Reason"):("(?:\\.|[^"\\])+")`)

// byChance matches the fields that differ between equal clusters: ages, random IDs, and what depends on the elections in a log.
const byChance = "Waiting|Age|PendingAge|OldestAgeMillis|OffsetSyncAgeMillis|LagMillis|LastCollection|SourceCluster|HolderID|ProducerID|" +
	"Number|Term|Entries|RemoteBytes|IdleMillis|NextDueMillis"

// virtualTimestamp matches the first hours of virtual time.
var virtualTimestamp = regexp.MustCompile(`\b9466\d{8,}`)

// maskFields hides the timestamps in a JSON text, and the strings and numbers whose keys match a pattern.
func maskFields(text string, keys ...string) string {
	text = regexp.MustCompile(`"(`+strings.Join(keys, "|")+`)":("(\\.|[^"\\])*"|[-\w.]+)`).ReplaceAllString(text, `"$1":*`)
	return virtualTimestamp.ReplaceAllString(text, "TIME")
}

// auditEvents stops the nodes, and returns their events in sorted order. Repetitions are added up, because a log merges them by time.
func (r *tour) auditEvents() (events []string) {
	r.StopAll()
	r.Killed.Wait()
	counts := map[string]float64{}
	for _, log := range r.audits {
		for line := range bytes.Lines(log.Bytes()) {
			var e map[string]any
			r.Must(json.Unmarshal(line, &e))
			text, err := json.Marshal(e)
			r.Must(err)
			counts[maskFields(string(text), "time", "node", "index", "count")] += e["count"].(float64)
		}
	}
	for _, e := range slices.Sorted(maps.Keys(counts)) {
		events = append(events, fmt.Sprint("audit ", e, " ", counts[e]))
	}
	return events
}

// The topic s/t has the IDs 1/0, and one partition.
var tourStream, tourTopic = wire.Name("s"), wire.Name("t")

func (r *tour) write(topic string, sizes ...int) {
	r.T.Helper()
	for _, size := range sizes {
		r.Must(fleet.ErrorOf(r.Admin.Send(r.ctx, "s", topic, wire.PartitionID(0), client.Message{Payload: make([]byte, size)})))
	}
}

func (r *tour) configure(topic string, factor uint32, configs ...string) {
	r.T.Helper()
	q := &wire.ConfigureKafkaTopic{Name: "s." + topic, Create: true, PartitionsCount: 1, ReplicationFactor: factor}
	for _, config := range configs {
		name, value, _ := strings.Cut(config, "=")
		q.Configs = append(q.Configs, wire.ConfigChange{Name: name, Value: value})
	}
	r.askTwice(q, new(wire.KafkaTopicChange), "ID")
}

func (r *tour) kafka() *fleet.RawKafka { return fleet.NewGroupMirror(r.MirrorFixture).Target }

func (r *tour) groupOf(topic string) metadata.GroupRef {
	t := r.Running[1].Catalog().KafkaTopic("s." + topic)
	return t.Ref(t.Partitions[0])
}

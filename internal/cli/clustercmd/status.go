package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/wire"
)

type clusterStatusCmd struct {
	Watch bool `name:"watch" short:"w" help:"Refresh every second until Ctrl-C."`
}

type nodeStateView struct {
	Name      string `json:"name"`
	Role      string `json:"role"`
	Reachable bool   `json:"reachable"`
	// Starts is how often the node was started; null when the server does not tell.
	Starts *uint64 `json:"start_counter"`
	// Condition is "ready", or what keeps the node from that; null when it has not said.
	Condition *string `json:"condition"`
	// Zone, State and Replicas are absent if the server does not report placement.
	Zone     *string `json:"zone,omitempty"`
	State    string  `json:"state,omitempty"`
	Replicas *uint32 `json:"replicas,omitempty"`
}

type followerView struct {
	Node      string `json:"node"`
	Reachable bool   `json:"reachable"`
	Match     uint64 `json:"match"`
	Lag       uint64 `json:"lag"`
}

type groupStateView struct {
	StreamID  uint32         `json:"stream_id"`
	Stream    *string        `json:"stream"` // null: the user may not see its name
	TopicID   uint32         `json:"topic_id"`
	Topic     *string        `json:"topic"`
	Partition uint32         `json:"partition_id"`
	Primary   *string        `json:"primary"` // null: there is none at the moment
	Preferred *string        `json:"preferred"`
	Messages  *uint64        `json:"messages"` // null: the server does not tell
	Term      uint64         `json:"term"`
	Commit    uint64         `json:"commit"`
	Followers []followerView `json:"followers"`
}

// clusterStatusView is the document of "cluster status"; groups are null when the server does not tell about them.
type clusterStatusView struct {
	Nodes  []nodeStateView  `json:"nodes"`
	Groups []groupStateView `json:"groups"`
	// UnderReplicated and Moves are absent if the server does not report placement.
	UnderReplicated *uint32 `json:"under_replicated,omitempty"`
	Moves           *int    `json:"moves,omitempty"`
}

// addPlacement adds the nodes' zones, states and replica counts.
func (v *clusterStatusView) addPlacement(p *wire.Placement) {
	v.UnderReplicated, v.Moves = &p.UnderReplicated, new(len(p.Moves))
	for _, n := range p.Nodes {
		at := slices.IndexFunc(v.Nodes, func(known nodeStateView) bool { return known.Name == n.Name })
		if at < 0 { // a joining node is not advertised yet
			at, v.Nodes = len(v.Nodes), append(v.Nodes, nodeStateView{Name: n.Name, Role: wire.RoleFollower.String(), Reachable: n.Reachable})
		}
		v.Nodes[at].Zone, v.Nodes[at].State, v.Nodes[at].Replicas = &n.Zone, n.State, &n.Replicas
	}
}

// clearScreen is what --watch sends to a terminal before each look.
const clearScreen = "\x1b[H\x1b[2J"

// Run shows the state of the cluster. A server without the status command still answers with its roster.
func (c *clusterStatusCmd) Run(inv *core.Invocation) error {
	inv.Out.Executing("get cluster status")
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	redraw := c.Watch && !inv.Out.JSON && core.Interactive(inv.Stdout)
	names := &topicNames{conn: conn}
	tick := time.NewTicker(core.WatchEvery)
	defer tick.Stop()
	for {
		view, err := lookAtCluster(inv.Ctx, conn, names)
		if redraw && !inv.Out.Quiet {
			_, _ = io.WriteString(inv.Stdout, clearScreen) // what follows tells of a terminal that is gone
		}
		switch {
		case err == nil:
			printStatus(inv.Out, view)
		case c.Watch && inv.Ctx.Err() != nil:
			return nil
		case !c.Watch, errors.Is(err, wire.ErrCannotEstablishConnection): // the latter: the retries are used up
			return core.Failed(err, "get the cluster's status")
		default: // the next look may find another node
			_, _ = fmt.Fprintf(inv.Stderr, "Status unavailable: %s\n", output.Escape(err.Error()))
		}
		if !c.Watch || inv.Out.Err() != nil {
			return nil
		}
		select {
		case <-inv.Ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// lookAtCluster asks for the status, or for the roster where there is no such thing.
func lookAtCluster(ctx context.Context, conn *client.Client, names *topicNames) (*clusterStatusView, error) {
	ctx, cancel := context.WithTimeout(ctx, core.StatusLimit)
	defer cancel()
	status, err := conn.ClusterStatus(ctx, true)
	if core.NoExtension(err) {
		roster, err := conn.ClusterMetadata(ctx)
		if err != nil {
			return nil, err
		}
		return rosterStatus(roster), nil
	}
	if err != nil {
		return nil, err
	}
	view := statusView(status)
	if placement, err := conn.Placement(ctx); err == nil {
		view.addPlacement(placement)
	} else if !core.NoExtension(err) {
		return nil, err
	}
	names.fill(ctx, view)
	return view, nil
}

// rosterStatus is what is known of the nodes of a server that has no status command.
func rosterStatus(r *wire.Roster) *clusterStatusView {
	v := &clusterStatusView{Nodes: []nodeStateView{}}
	for _, n := range r.Nodes {
		v.Nodes = append(v.Nodes, nodeStateView{Name: n.Name, Role: n.Role.String(), Reachable: n.Status != wire.StatusUnreachable})
	}
	return v
}

func statusView(s *wire.ClusterStatusReply) *clusterStatusView {
	node := func(i uint32) *wire.NodeState {
		if int64(i) >= int64(len(s.Nodes)) {
			return nil
		}
		return &s.Nodes[i]
	}
	name := func(i uint32) *string {
		if n := node(i); n != nil {
			return &n.Name
		}
		return nil
	}
	v := &clusterStatusView{Nodes: []nodeStateView{}, Groups: []groupStateView{}}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		nv := nodeStateView{Name: n.Name, Role: n.Role.String(), Reachable: n.Reachable, Starts: &n.StartCounter}
		if i < len(s.Conditions) && s.Conditions[i] != "" {
			nv.Condition = &s.Conditions[i]
		}
		v.Nodes = append(v.Nodes, nv)
	}
	for i, g := range s.Groups {
		gv := groupStateView{
			StreamID: g.StreamID, TopicID: g.TopicID, Partition: g.PartitionID, Primary: name(g.Primary), Preferred: name(g.Preferred),
			Term: g.Term, Commit: g.Commit, Followers: []followerView{},
		}
		if i < len(s.Messages) {
			gv.Messages = &s.Messages[i]
		}
		for _, f := range g.Followers {
			fv := followerView{Node: "unknown", Match: f.Match, Lag: g.Commit - min(g.Commit, f.Match)}
			if n := node(f.Node); n != nil {
				fv.Node, fv.Reachable = n.Name, n.Reachable
			}
			gv.Followers = append(gv.Followers, fv)
		}
		v.Groups = append(v.Groups, gv)
	}
	return v
}

// topicNames remembers what streams and topics are called; a status has only their ids.
type topicNames struct {
	conn    *client.Client
	streams map[uint32]string
	topics  map[[2]uint32]string
}

// fill puts the names in. It asks again when there is an id that it does not know; a user who may not see names gets ids.
func (t *topicNames) fill(ctx context.Context, v *clusterStatusView) {
	known := func() bool {
		for i := range v.Groups {
			if _, ok := t.topics[[2]uint32{v.Groups[i].StreamID, v.Groups[i].TopicID}]; !ok {
				return false
			}
		}
		return true
	}
	if !known() {
		t.read(ctx)
	}
	for i := range v.Groups {
		g := &v.Groups[i]
		if s, ok := t.streams[g.StreamID]; ok {
			g.Stream = &s
		}
		if s, ok := t.topics[[2]uint32{g.StreamID, g.TopicID}]; ok {
			g.Topic = &s
		}
	}
}

func (t *topicNames) read(ctx context.Context) {
	t.streams, t.topics = map[uint32]string{}, map[[2]uint32]string{}
	streams, err := t.conn.TopicActivity(ctx) // unlike a listing, it works while a partition is lost
	if err != nil {
		return
	}
	for _, s := range streams {
		t.streams[s.ID] = s.Name
		for _, topic := range s.Topics {
			t.topics[[2]uint32{s.ID, topic.ID}] = topic.Name
		}
	}
}

func printStatus(p *output.Printer, v *clusterStatusView) {
	if p.JSON {
		p.Document(v)
		return
	}
	var nodes [][]string
	primaries := map[string]int{}
	headless := 0
	for _, g := range v.Groups {
		if g.Primary == nil {
			headless++
		} else {
			primaries[*g.Primary]++
		}
	}
	leader := false
	var delays []string
	for _, n := range v.Nodes {
		starts, leads := "-", "-"
		if n.Starts != nil {
			starts, leads = strconv.FormatUint(*n.Starts, 10), strconv.Itoa(primaries[n.Name])
		}
		leader = leader || n.Role == wire.RoleLeader.String()
		condition := "-"
		if n.Condition != nil {
			condition = *n.Condition
		}
		condition, delay, waits := strings.Cut(condition, wire.NodeWaitingToStop)
		if waits {
			delays = append(delays, n.Name+" is waiting to stop: "+delay)
		}
		row := []string{n.Name, n.Role, render.YesNo(n.Reachable), condition, starts, leads}
		if n.Replicas != nil {
			row = append(row, strconv.FormatUint(uint64(*n.Replicas), 10), n.State, cmp.Or(*n.Zone, "-"))
		} else if v.Moves != nil { // it left between the two requests
			row = append(row, "-", "removed", "-")
		}
		nodes = append(nodes, row)
	}
	header := []string{"Node", "Role", "Reachable", "Replicas", "Starts", p.Terms("Primaries")}
	if v.Moves != nil {
		header = append(header, "Partitions", "State", "Zone")
	}
	p.Sheet(output.Sheet{Header: header, Rows: nodes, None: "No nodes."})
	for _, delay := range delays {
		p.Line("%s.", delay)
	}
	if v.Moves != nil && *v.UnderReplicated > 0 {
		p.Line("Under-replicated: %s.", render.Plural(*v.UnderReplicated, "partition"))
	}
	if v.Moves != nil && *v.Moves > 0 {
		p.Line("Running: %s; see \"whippet cluster moves\".", render.Plural(uint32(*v.Moves), "replica move"))
	}
	if !leader {
		p.Line("The metadata has no leader: logins and changes to streams and topics are unavailable.")
	}
	if v.Groups == nil {
		p.Line("This server does not report partition status.")
		return
	}
	p.Sheet(output.Sheet{
		Header: p.Header("Partition", "Primary", "Preferred", p.StoredTitle("Messages"), "Term", "Followers behind"),
		Rows:   groupRows(v), None: "No partitions.",
	})
	if len(v.Groups) > 0 {
		p.Line("%s", p.Terms(statusLegend))
	}
	if headless > 0 {
		them := "them"
		if headless == 1 {
			them = "it"
		}
		p.Line(p.Terms("%s without a primary: sends to %s wait."), render.Plural(uint32(headless), "partition"), them)
	}
}

// statusLegend explains the columns that do not explain themselves.
const statusLegend = `Replicas: ready, or the number of replicas on the node that are not ready, and why.
Partitions: the number of partitions of which the node holds a replica.
Preferred: the node that becomes the primary whenever it can. Term: the election term.
Followers behind: replica lag in writes; one send is one write.`

func groupRows(v *clusterStatusView) [][]string {
	text := func(s *string, otherwise string) string {
		if s == nil {
			return otherwise
		}
		return *s
	}
	var rows [][]string
	for _, g := range v.Groups {
		var lags []string
		for _, f := range g.Followers {
			lag := fmt.Sprintf("%s: %d", f.Node, f.Lag)
			if !f.Reachable {
				lag += " (down)"
			}
			lags = append(lags, lag)
		}
		rows = append(rows, []string{
			fmt.Sprintf("%s/%s/%d",
				text(g.Stream, strconv.FormatUint(uint64(g.StreamID), 10)), text(g.Topic, strconv.FormatUint(uint64(g.TopicID), 10)), g.Partition),
			text(g.Primary, "none"), text(g.Preferred, "none"), render.WholeNumber(g.Messages), strconv.FormatUint(g.Term, 10),
			strings.Join(lags, ", "),
		})
	}
	return rows
}

package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/lookup"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// VersionCmd prints the version.
type VersionCmd struct{}

// Run prints the version.
func (c *VersionCmd) Run(inv *core.Invocation) error {
	inv.Out.Done(VersionDocument(inv.Version), "whippet %s, protocol %s", inv.Version, wire.CurrentVersion)
	return nil
}

func VersionDocument(version string) map[string]string {
	return map[string]string{"version": version, "protocol": wire.CurrentVersion.String()}
}

// PingCmd measures round trips.
type PingCmd struct {
	Count uint32 `name:"count" short:"c" default:"1" placeholder:"N" help:"Number of pings, one second apart."`
}

type pingView struct {
	Sequence uint32  `json:"sequence"`
	Micros   float64 `json:"time_us"`
}

type pingSummary struct {
	Count uint32  `json:"count"`
	Min   float64 `json:"min_us"`
	Avg   float64 `json:"avg_us"`
	Max   float64 `json:"max_us"`
	Mdev  float64 `json:"mdev_us"`
}

// Run pings the server; it needs no credentials. Ctrl-C ends it early, with the statistics so far.
func (c *PingCmd) Run(inv *core.Invocation) error {
	if c.Count == 0 {
		return core.BadUsage("--count must be at least 1")
	}
	inv.Out.Executing("ping command")
	conn, err := inv.ConnectAnonymous()
	if err != nil {
		return err
	}
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var times []float64
	for i := uint32(1); i <= c.Count && inv.Ctx.Err() == nil; i++ {
		d, err := conn.Ping(inv.Ctx)
		if inv.Ctx.Err() != nil {
			break
		}
		if err != nil {
			return core.Failed(err, "ping the server")
		}
		us := float64(d) / float64(time.Microsecond)
		times = append(times, us)
		inv.Out.Done(pingView{i, us}, "Ping sequence id: %d time: %.2f ms", i, us/1000)
		if i < c.Count {
			select {
			case <-inv.Ctx.Done():
			case <-tick.C:
			}
		}
	}
	if len(times) == 0 {
		return core.ErrInterrupted
	}
	s := summarizePings(times)
	inv.Out.Done(s, "\nPing statistics for %d ping commands\nmin/avg/max/mdev = %.3f/%.3f/%.3f/%.3f ms",
		s.Count, s.Min/1000, s.Avg/1000, s.Max/1000, s.Mdev/1000)
	return nil
}

func summarizePings(us []float64) pingSummary {
	s := pingSummary{Count: uint32(len(us)), Min: math.Inf(1)}
	var squares float64
	for _, t := range us {
		s.Min, s.Max = min(s.Min, t), max(s.Max, t)
		s.Avg += t / float64(len(us))
		squares += t * t / float64(len(us))
	}
	s.Mdev = math.Sqrt(max(squares-s.Avg*s.Avg, 0))
	return s
}

// MeCmd shows this connection.
type MeCmd struct{}

// Run shows the connection of the command itself.
func (c *MeCmd) Run(inv *core.Invocation) error {
	inv.Out.Executing("me command")
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	me, err := conn.Me(inv.Ctx)
	if err != nil {
		return core.Failed(err, "get the current connection")
	}
	inv.Out.Details("Property", "Value", clientRows(me)[:4], viewClientDetails(me))
	return nil
}

func clientRows(c *wire.ClientDetails) [][]string {
	rows := [][]string{
		{"Client ID", strconv.FormatUint(uint64(c.ID), 10)},
		{"User ID", userText(c.UserID)},
		{"Address", c.Address},
		{"Transport", c.Transport.String()},
		{"Consumer Groups Count", strconv.Itoa(len(c.Groups))},
	}
	if len(c.Groups) > 0 {
		var groups [][]string
		for _, g := range c.Groups {
			groups = append(groups, []string{
				strconv.FormatUint(uint64(g.StreamID), 10), strconv.FormatUint(uint64(g.TopicID), 10), strconv.FormatUint(uint64(g.GroupID), 10),
			})
		}
		rows = append(rows, []string{"Consumer Groups Details", output.Nested([]string{"Stream ID", "Topic ID", "Consumer Group ID"}, groups)})
	}
	return rows
}

func userText(id uint32) string {
	if id == wire.NoUser {
		return "None"
	}
	return strconv.FormatUint(uint64(id), 10)
}

// ClientCmd groups the commands about connections.
type ClientCmd struct {
	Get  clientGetCmd  `cmd:"" name:"get" aliases:"g" help:"Show a client connection."`
	List clientListCmd `cmd:"" name:"list" aliases:"l" help:"List the node's client connections."`
}

type clientGetCmd struct {
	ID uint32 `arg:"" name:"id" help:"Client ID, as shown by \"client list\"."`
}

// Run shows a connection.
func (c *clientGetCmd) Run(inv *core.Invocation) error {
	inv.Out.Executing("get client with ID: %d", c.ID)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	cl, err := conn.Client(inv.Ctx, c.ID)
	if errors.Is(err, client.ErrNotFound) {
		inv.Out.NotFound(fmt.Sprintf("Client %d", c.ID), "Client with ID: %d was not found", c.ID)
		return nil
	}
	if err != nil {
		return core.Failed(err, "get client %d", c.ID)
	}
	return showClient(inv, conn, cl)
}

// StatsCmd shows the server's statistics.
type StatsCmd struct {
	Output string `name:"output" short:"o" enum:"table,list,json,toml" default:"table" help:"Output format: table, list, json or toml."`
}

// Run shows the statistics, also in quiet mode.
func (c *StatsCmd) Run(inv *core.Invocation) error {
	if c.Output == "table" || c.Output == "list" {
		inv.Out.Executing("stats command")
	}
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	s, err := conn.Stats(inv.Ctx)
	if err != nil {
		return core.Failed(err, "get the statistics")
	}
	var memory []wire.MemoryAccount
	if status, err := conn.ClusterStatus(inv.Ctx, false); err == nil { // other servers do not know it
		memory = status.Memory
	}
	view := viewStats(s, memory)
	if view.GroupsIncomplete = inv.Name != core.IggyName && coordinatorOffline(inv, conn); view.GroupsIncomplete {
		inv.Warn("the count of consumer groups may be too low: a coordinator of Kafka's groups is offline")
	}
	p := *inv.Out
	p.Quiet = false
	switch {
	case c.Output == "json":
		p.JSON = true
		p.Document(view)
	case c.Output == "toml":
		b, err := toml.Marshal(view)
		if err != nil {
			return fmt.Errorf("encode the statistics: %w", err)
		}
		p.Always(string(b))
	default:
		p.Sheet(output.Sheet{Header: []string{"Server property", "Value"}, Rows: statsRows(inv, s, memory), Doc: view, List: c.Output == "list"})
	}
	return p.Err()
}

// coordinatorOffline reports whether the statistics may lack Kafka groups. The reply to GetStats has no field for that.
func coordinatorOffline(inv *core.Invocation, conn *client.Client) bool {
	info, err := conn.ClusterInfo(inv.Ctx, wire.GetClusterInfo{Health: true})
	if err != nil || info.Health == nil { // the server does not count Kafka's groups
		return false
	}
	h := info.Health
	isCoordinator := func(p wire.NamedPartition) bool { return p.Topic == wire.CoordinatorTopic }
	return int(h.OfflineCount) > len(h.Offline) || slices.ContainsFunc(h.Offline, isCoordinator) // a long list is cut off before them
}

// statsRows are for people, or, for the scripts of Iggy's CLI, those that it prints.
func statsRows(inv *core.Invocation, s *wire.Stats, memory []wire.MemoryAccount) [][]string {
	if inv.Name != core.IggyName {
		percent := func(p float32) string { return fmt.Sprintf("%.2f%%", p) }
		rows := rowsOfStats(inv, s, units.Size, percent, units.Duration(s.RunTime/1e6*1e6))
		for _, r := range rows {
			r[0] = strings.TrimPrefix(r[0], "Iggy ")
		}
		return slices.Concat(rows, memoryRows(memory))
	}
	number := func(n uint64) string { return strconv.FormatUint(n, 10) }
	return rowsOfStats(inv, s, number, func(p float32) string { return fmt.Sprintf("%.4f %%", p) }, number(s.RunTime/1e6))
}

func rowsOfStats(inv *core.Invocation, s *wire.Stats, size func(uint64) string, percent func(float32) string, runTime string) [][]string {
	u32 := func(n uint32) string { return strconv.FormatUint(uint64(n), 10) }
	return [][]string{
		{"Iggy Server PID", u32(s.ProcessID)},
		{"Iggy Server CPU Usage", percent(s.CPUUsage)},
		{"Total CPU Usage", percent(s.TotalCPUUsage)},
		{"Iggy Server Memory Usage", size(s.MemoryUsage)},
		{"Total Memory (RAM)", size(s.TotalMemory)},
		{"Available Memory (RAM)", size(s.AvailableMemory)},
		{"Iggy Server Run Time", runTime},
		{"Start Time" + inv.Times.UTCLabel, inv.Times.UTC(s.StartTime)},
		{"Read Bytes", size(s.ReadBytes)},
		{"Written Bytes", size(s.WrittenBytes)},
		{"Messages Size Bytes", size(s.MessagesSizeBytes)},
		{"Streams Count", u32(s.StreamsCount)},
		{"Topics Count", u32(s.TopicsCount)},
		{"Partitions Count", u32(s.PartitionsCount)},
		{"Segments Count", u32(s.SegmentsCount)},
		{"Message Count", strconv.FormatUint(s.MessagesCount, 10)},
		{"Clients Count", u32(s.ClientsCount)},
		{"Consumer Groups Count", u32(s.ConsumerGroupsCount)},
		{"Threads Count", u32(s.ThreadsCount)},
		{"Free Disk Space", size(s.FreeDiskSpace)},
		{"Total Disk Space", size(s.TotalDiskSpace)},
		{"OS Name", s.OSName},
		{"OS Version", s.OSVersion},
		{"Kernel Version", s.KernelVersion},
	}
}

func memoryRows(accounts []wire.MemoryAccount) [][]string {
	var rows [][]string
	for _, a := range accounts {
		text := fmt.Sprintf("%s of %s", units.Size(a.Used), units.Size(a.Size))
		if a.Full > 0 {
			text += fmt.Sprintf(", was full %d times", a.Full)
		}
		rows = append(rows, []string{"Memory for " + a.Name, text})
	}
	return rows
}

// OptionsCmd lists a catalog of options.
type OptionsCmd struct {
	Scope string `arg:"" name:"scope" enum:"topic,stream,user" help:"topic, stream or user."`
}

type optionSpecView struct {
	Key         string `json:"key"`
	Kind        string `json:"kind"`
	Default     any    `json:"default_value"`
	Description string `json:"description"`
}

// Run lists the options.
func (c *OptionsCmd) Run(inv *core.Invocation) error {
	inv.Out.Executing("describe options of scope: %s", c.Scope)
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	scope := map[string]wire.OptionScope{"topic": wire.ScopeTopic, "stream": wire.ScopeStream, "user": wire.ScopeUser}[c.Scope]
	catalog, err := conn.DescribeOptions(inv.Ctx, scope)
	if err != nil {
		return core.Failed(err, "describe the options of %ss", c.Scope)
	}
	if scope == wire.ScopeTopic && inv.Name != core.IggyName {
		catalog.Entries = completeTopicCatalog(inv.Ctx, conn, catalog.Entries)
	}
	views := make([]optionSpecView, 0, len(catalog.Entries))
	var rows [][]string
	for _, e := range catalog.Entries {
		view := optionSpecView{Key: e.Key, Kind: e.Kind.String(), Description: e.Description}
		text := ""
		if len(e.Default) > 0 {
			v := wire.Value{Kind: e.Kind, Data: e.Default}
			view.Default, text = render.ValueOf(v), v.String()
		}
		views = append(views, view)
		rows = append(rows, []string{e.Key, e.Kind.String(), text, e.Description})
	}
	inv.Out.Sheet(output.Sheet{
		Header: []string{"Key", "Kind", "Default", "Description"}, Rows: rows, Doc: views,
		None: "No options are defined for " + c.Scope + "s.",
	})
	return nil
}

// completeTopicCatalog adds the topic options that protocol 0.11 does not list, if the server has them.
func completeTopicCatalog(ctx context.Context, conn *client.Client, listed []wire.OptionSpec) []wire.OptionSpec {
	if !lookup.HasExtendedOptions(ctx, conn) {
		return listed
	}
	for _, o := range (metadata.OptionView{}).Catalog(wire.ScopeTopic) {
		if o.Key == metadata.OptReplicationFactor {
			o.Default = nil // it depends on the cluster
		}
		if o.Key != metadata.OptName && !slices.ContainsFunc(listed, func(l wire.OptionSpec) bool { return l.Key == o.Key }) {
			listed = append(listed, o.OptionSpec)
		}
	}
	return listed
}

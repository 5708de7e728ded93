package bench

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
)

// NodeCost measures the resource usage of an idle node, and how soon it responds after a start.
type NodeCost struct {
	Executable string
	Dir        string        // parent of the directories, "" = the system's temporary one
	Starts     int           // how often an empty node is started; the median counts
	Idle       time.Duration // how long CPU is watched
	Partitions uint32        // of the row with many idle partitions; 0 leaves it out
	Segments   uint64        // bytes of messages before the kill and restart; 0 leaves it out
	Topics     int           // before another kill and restart, with a tenth as many users; 0 leaves it out
	Groups     int           // consumer groups before a third one; 0 leaves it out
	Progress   io.Writer     // nil = none

	TopicPartitions uint32 // how many of Partitions each topic has; at least 1
	Kafka           bool   // Executable serves the Kafka protocol

	rights float64 // see comparePermissions
}

// NodeRow is one measurement.
type NodeRow struct {
	Name   string  `json:"name"`
	What   string  `json:"what"`
	Value  float64 `json:"value"`
	Unit   string  `json:"unit"`
	Target string  `json:"target"`
	Met    bool    `json:"met"`
}

// Run measures all rows.
func (c *NodeCost) Run(ctx context.Context) (rows []NodeRow, err error) {
	add := func(name, what string, value, most float64, unit, target string) {
		rows = append(rows, NodeRow{Name: name, What: what, Value: value, Unit: unit, Target: "≤ " + target, Met: value <= most})
	}
	say(c.Progress, "starting %d times on an empty directory", c.Starts)
	var starts []float64
	for range c.Starts {
		d, err := c.timeStart(ctx)
		if err != nil {
			return rows, err
		}
		starts = append(starts, float64(d)/float64(time.Millisecond))
	}
	add("start", "start to first accepted request, empty directory", median(starts), 100, "ms", "100 ms")

	own := c.server()
	if c.Kafka {
		own.Settings += kafkaSettings
	}
	defer func() {
		if serr := own.Stop(); err == nil {
			err = serr
		}
	}()
	t, err := own.Start(ctx)
	if err != nil {
		return rows, err
	}
	say(c.Progress, "observing an idle node for %v", c.Idle)
	resident, cpu, err := c.watch(ctx, t.PID)
	if err != nil {
		return rows, err
	}
	add("idle-memory", "resident memory, idle", resident/1e6, 35, "MB", "35 MB")
	add("idle-cpu", "CPU, idle", 100*cpu, 0.2, "% of a core", "0.2 % of a core")

	if c.Partitions > 0 {
		m, err := c.manyPartitions(ctx, own, t)
		if err != nil {
			return rows, err
		}
		// The targets are for 20,000 partitions, and grow in proportion.
		n, scale := c.Partitions, max(1, float64(c.Partitions)/20_000)
		note := func(name, what string, value float64, unit string) {
			rows = append(rows, NodeRow{Name: name, What: what, Value: value, Unit: unit, Met: true})
		}
		addWritable := func(name, since string, w writable, most float64) {
			add(name, since+" until the last of each topic takes a message", w.last.Seconds(), most, "s", fmt.Sprintf("%g s", most))
			add(name+"-open", since+" until all are open", w.open.Seconds(), most, "s", fmt.Sprintf("%g s", most))
			note(name+"-all", since+" until each has taken one", w.all.Seconds(), "s")
			note(name+"-cpu", since+", CPU time until then", w.cpu, "s")
		}
		addWritable("partitions-create", fmt.Sprintf("creation of %d partitions", n), m.created, 5*scale)
		addWritable("partitions-restart", "restart after kill -9", m.restarted, 3*scale)
		add("partitions-stop", "their orderly stop", m.stopped.Seconds(), 10*scale, "s", fmt.Sprintf("%g s", 10*scale))
		add("partitions-cpu", fmt.Sprintf("CPU, %d idle partitions", n), 100*m.cores, scale, "% of a core", fmt.Sprintf("%g %% of a core", scale))
		add("partitions-memory", fmt.Sprintf("memory of each of %d idle partitions", n),
			max(m.resident-resident, 0)/float64(n)/1000, 10, "KB", "10 KB")
		note("partitions-peak", "peak resident memory", m.peak/1e6, "MB")
		note("partitions-poll", "one poll of each partition", m.polled.Seconds(), "s")
		rows = append(rows, m.listings...)
	}
	if c.Segments > 0 {
		d, err := c.timeRestart(ctx, c.fill)
		if err != nil {
			return rows, err
		}
		add("restart", fmt.Sprintf("restart to first accepted request after kill -9, %s of segments", units.Size(c.Segments)),
			float64(d)/float64(time.Millisecond), 1000, "ms", "1 s")
	}
	if c.Topics > 0 {
		d, err := c.timeRestart(ctx, c.makeTopics)
		if err != nil {
			return rows, err
		}
		add("rights", fmt.Sprintf("CPU of polls with %d users, by one with rights for %d topics ÷ by root", c.Topics/10,
			min(c.Topics, topicsOfStream)),
			c.rights, 1.05, "", "1.05")
		add("restart-topics", fmt.Sprintf("restart until the last topic can be read, %d topics and %d users", c.Topics, c.Topics/10),
			float64(d)/float64(time.Millisecond), 3000, "ms", "3 s")
	}
	if c.Groups > 0 {
		d, err := c.timeRestart(ctx, c.makeGroups)
		if err != nil {
			return rows, err
		}
		add("restart-groups", fmt.Sprintf("restart until the last topic can be read, %d consumer groups", c.Groups),
			float64(d)/float64(time.Millisecond), 3000, "ms", "3 s")
	}
	return rows, nil
}

// server returns a node on a temporary directory. It leaves the default ports to other programs.
func (c *NodeCost) server() *LocalServer {
	settings := transports[HTTP].settings + transports[QUIC].settings + transports[WebSocket].settings
	return &LocalServer{Executable: c.Executable, Parent: c.Dir, Settings: settings}
}

// timeStart starts a node on an empty directory.
func (c *NodeCost) timeStart(ctx context.Context) (d time.Duration, err error) {
	own := c.server()
	defer func() {
		if serr := own.Stop(); err == nil {
			err = serr
		}
	}()
	begin := time.Now()
	t, err := own.Start(ctx)
	if err != nil {
		return 0, err
	}
	return timePing(ctx, t, begin)
}

// timePing waits for the answer to a ping, which needs no session, and tells how long that is after begin.
func timePing(ctx context.Context, t Target, begin time.Time) (time.Duration, error) {
	o := t.Options
	o.Username, o.Password = "", ""
	conn, err := client.New(o)
	if err != nil {
		return 0, err
	}
	defer func() { _ = conn.Close() }() // all answers are in
	if err := conn.Connect(ctx); err != nil {
		return 0, err
	}
	if _, err := conn.Ping(ctx); err != nil {
		return 0, err
	}
	return time.Since(begin), nil
}

// settleTime is after how long a node that became idle has given its memory back.
const settleTime = 22 * time.Second

// watch leaves a node alone for a moment, then tells its memory in bytes and the cores it used.
func (c *NodeCost) watch(ctx context.Context, pid int) (resident, cores float64, err error) {
	if err := pause(ctx, min(settleTime, 3*c.Idle)); err != nil { // what a start or new partitions leave behind is not idling
		return 0, 0, err
	}
	before, err := ReadUsage(pid)
	if err != nil {
		return 0, 0, err
	}
	begin := time.Now()
	if err := pause(ctx, c.Idle); err != nil {
		return 0, 0, err
	}
	after, err := ReadUsage(pid)
	if err != nil {
		return 0, 0, err
	}
	return float64(after.Resident), (after.CPUSeconds - before.CPUSeconds) / time.Since(begin).Seconds(), nil
}

// timeRestart fills a node, kills it without warning, and times its way back.
func (c *NodeCost) timeRestart(ctx context.Context, fill func(context.Context, Target) (ready, error)) (d time.Duration, err error) {
	own := c.server()
	defer func() {
		if serr := own.Stop(); err == nil {
			err = serr
		}
	}()
	t, err := own.Start(ctx)
	if err != nil {
		return 0, err
	}
	back, err := fill(ctx, t)
	if err != nil {
		return 0, err
	}
	say(c.Progress, "killing and restarting it")
	own.Kill()
	begin := time.Now()
	if t, err = own.Start(ctx); err != nil {
		return 0, err
	}
	return back(ctx, t, begin)
}

// ready waits until a node that was started again is of use, and tells how long that is after begin.
type ready func(ctx context.Context, t Target, begin time.Time) (time.Duration, error)

// fill puts messages into a node.
func (c *NodeCost) fill(ctx context.Context, t Target) (ready, error) {
	const size, batch = 1000, 1000
	say(c.Progress, "filling a node with %s", units.Size(c.Segments))
	p := Plan{
		Kind: Produce, Stream: "fill", Topic: "t", Partitions: 4, Producers: 4, BatchMessages: batch, MessageBytes: size, InFlight: 2,
		API: APIProducer, Messages: max(c.Segments/size, batch),
	}
	res, err := Run(ctx, p, t, c.Progress)
	if err == nil {
		err = res.Err() // a node with less data would not be comparable
	}
	return timePing, err
}

// NodeMetrics returns the rows without their targets.
func NodeMetrics(rows []NodeRow) []Metric {
	var out []Metric
	for _, r := range rows {
		out = append(out, Metric{What: r.What, Value: r.Value, Unit: r.Unit})
	}
	return out
}

// NodeTable formats rows as a table.
func NodeTable(rows []NodeRow) Table {
	t := Table{Header: []string{"What", "Value", "Target", ""}}
	for _, r := range rows {
		verdict := map[bool]string{true: "met", false: "missed"}[r.Met]
		if r.Target == "" {
			verdict = ""
		}
		t.Rows = append(t.Rows, []string{label(r.What), fmt.Sprintf("%.2f %s", r.Value, r.Unit), r.Target, verdict})
	}
	return t
}

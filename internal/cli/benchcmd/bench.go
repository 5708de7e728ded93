package benchcmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/servercmd"
	"github.com/whippetmq/whippet/internal/ops/bench"
	"github.com/whippetmq/whippet/internal/ops/bench/floor"
	"github.com/whippetmq/whippet/internal/ops/bench/report"
	"github.com/whippetmq/whippet/internal/ops/localnode"
)

// Cmd groups the benchmarks.
type Cmd struct {
	Produce     benchProduceCmd `cmd:"" name:"produce" help:"Benchmark producers."`
	Consume     benchConsumeCmd `cmd:"" name:"consume" help:"Benchmark consumers that read existing records."`
	Mixed       benchMixedCmd   `cmd:"" name:"mixed" help:"Benchmark producers and consumers at the same time."`
	Floor       benchFloorCmd   `cmd:"" name:"floor" help:"Benchmark the floor: a minimal baseline server that only validates and writes."`
	Ratio       benchRatioCmd   `cmd:"" name:"ratio" help:"Benchmark the server and the floor alternately, and print the ratios."`
	Node        benchNodeCmd    `cmd:"" name:"node" help:"Measure startup time, idle resource use, and recovery time after kill -9."`
	Wait        benchWaitCmd    `cmd:"" name:"wait" help:"Measure delivery latency to a waiting consumer, and the cost of idle polling."`
	Group       benchGroupCmd   `cmd:"" name:"group" help:"Compare a consumer group with standalone consumers, and measure rebalance time when a member dies."`
	Split       benchSplitCmd   `cmd:"" name:"split-primaries" help:"Measure the cost of spreading a topic's primaries over several nodes, on a temporary cluster."`
	Cluster     benchClusterCmd `cmd:"" name:"cluster" help:"Measure leadership transfer, failover, many partitions and compression, on a temporary cluster."`
	FloorServer floorServerCmd  `cmd:"" name:"floor-server" hidden:"" help:"Run the baseline server."`
}

// benchFlags are common to all runs.
type benchFlags struct {
	Partitions uint32 `name:"partitions" default:"1" placeholder:"N" help:"Number of partitions (${default})."`
	Size       string `name:"record-size" aliases:"message-size" default:"1000B" placeholder:"SIZE" help:"Payload size (${default})."`
	InFlight   int    `name:"in-flight" default:"1" placeholder:"N" help:"Maximum in-flight requests per connection, up to 16 (${default})."`
	Duration   string `name:"duration" default:"10s" placeholder:"TIME" help:"How long to measure (${default})."`
	Messages   uint64 `name:"records" aliases:"messages" placeholder:"N" help:"Stop after N records instead of after --duration."`
	WarmUp     string `name:"warm-up" default:"1s" placeholder:"TIME" help:"Warm-up time before each measurement (${default})."`
	Durability string `name:"durability" enum:"replicated,persisted" default:"persisted" help:"Durability of a new topic: persisted, or replicated for write.caching=true (${default})."`
	Stream     string `name:"stream" default:"bench" placeholder:"NAME" help:"Stream to use; created if missing (${default})."`
	Topic      string `name:"topic" placeholder:"NAME" help:"Use the topic bench.NAME; created if missing, and kept afterwards. Default: a temporary topic."`
	Start      bool   `name:"start-server" help:"Start a temporary server in a separate process. This is the default without connection flags or a connection string."`
	Data       string `name:"data" placeholder:"DIR" help:"Data directory of the temporary server; cleaned up afterwards with --program. Default: a temporary directory."`
	Report     string `name:"report" placeholder:"FILE" help:"Write an HTML report with plots to FILE."`
	Profile    string `name:"cpu-profile" placeholder:"FILE" help:"Write a CPU profile of the client to FILE, and of the temporary server to FILE.server (go tool pprof)."`

	Payload     string             `name:"payload" enum:",repeated,json" default:"" placeholder:"KIND" help:"Payloads: repeated (the same letters in every record) or json (distinct order events). Default: json with --compression, otherwise repeated."`
	Compression client.Compression `name:"compression" default:"none" placeholder:"CODEC" help:"Compress batches in the client: none, zstd or lz4 (${default})."`

	turnFlags `embed:""`
}

type produceFlags struct {
	Producers int     `name:"producers" aliases:"connections" default:"1" placeholder:"N" help:"Number of producers, each with its own connection (${default})."`
	Batch     int     `name:"batch" aliases:"batch-messages" default:"1000" placeholder:"N" help:"Records per request (${default})."`
	Rate      float64 `name:"rate" placeholder:"N" help:"Target rate in records per second over all producers; latency is measured from each scheduled send time. 0 is unlimited."`
	API       string  `name:"api" enum:"send,producer" default:"producer" help:"Client API to use: producer (the batching producer) or send (one call per request)."`
}

func (f produceFlags) into(p *bench.Plan) {
	p.Producers, p.BatchMessages, p.Rate, p.API = f.Producers, f.Batch, f.Rate, f.API
}

type consumeFlags struct {
	Consumers int    `name:"consumers" default:"1" placeholder:"N" help:"Number of consumers, each with its own connection (${default})."`
	Poll      uint32 `name:"fetch-records" aliases:"poll-messages" default:"1000" placeholder:"N" help:"Maximum records per fetch (${default})."`
}

// fillFlags say what a consume run reads.
type fillFlags struct {
	Fill  uint64 `name:"fill" placeholder:"N" help:"Records to preload into the topic. Default: 2,000,000, or --records if set; 0 with an existing --topic."`
	Batch int    `name:"batch" aliases:"batch-messages" default:"1000" placeholder:"N" help:"Records per preloaded batch (${default})."`
	Cold  bool   `name:"cold" help:"Restart the server and evict the segments from the page cache before reading."`
}

func (f benchFlags) plan(kind string) (bench.Plan, error) {
	p := bench.Plan{
		Kind: kind, Stream: f.Stream, Topic: f.Topic, Partitions: f.Partitions, Durability: f.Durability,
		InFlight: f.InFlight, Messages: f.Messages, BatchMessages: 1, API: bench.APIProducer, Payload: f.Payload, Compression: f.Compression,
	}
	if p.Payload == "" && p.Compression != client.NoCompression {
		p.Payload = bench.PayloadJSON // repeated payloads would compress to almost nothing
	}
	size, err := units.ParseSize(f.Size)
	if err != nil {
		return p, core.BadUsage("--record-size: %v", err)
	}
	duration, err := units.ParseDuration(f.Duration)
	if err != nil {
		return p, core.BadUsage("--duration: %v", err)
	}
	warm, err := units.ParseDuration(f.WarmUp)
	if err != nil {
		return p, core.BadUsage("--warm-up: %v", err)
	}
	p.MessageBytes = int(min(size, 1<<31))
	p.Duration = bench.Seconds(time.Duration(duration) * time.Microsecond)
	p.WarmUp = bench.Seconds(time.Duration(warm) * time.Microsecond)
	if p.Messages > 0 {
		p.Duration, p.WarmUp = 0, 0
	}
	if p.Topic == "" {
		p.Topic = fmt.Sprintf("%s-%d", kind, time.Now().UnixNano())
	}
	return p, nil
}

type benchProduceCmd struct {
	produceFlags `embed:""`
	benchFlags   `embed:""`
}

func (c *benchProduceCmd) plan() (bench.Plan, error) {
	p, err := c.benchFlags.plan(bench.Produce)
	c.produceFlags.into(&p)
	return p, err
}

// Run measures sends.
func (c *benchProduceCmd) Run(inv *core.Invocation) error {
	p, err := c.plan()
	if err != nil {
		return err
	}
	return runBench(inv, p, c.benchFlags, false)
}

type benchConsumeCmd struct {
	consumeFlags `embed:""`
	fillFlags    `embed:""`
	benchFlags   `embed:""`
}

func (c *benchConsumeCmd) plan() (bench.Plan, error) {
	p, err := c.benchFlags.plan(bench.Consume)
	p.Consumers, p.PollMessages, p.BatchMessages, p.Cold, p.Fill = c.Consumers, c.Poll, c.Batch, c.Cold, c.Fill
	if p.Fill == 0 && c.Topic == "" {
		if p.Fill = 2_000_000; p.Messages > 0 {
			p.Fill = p.Messages
		}
	}
	return p, err
}

// Run measures polls.
func (c *benchConsumeCmd) Run(inv *core.Invocation) error {
	p, err := c.plan()
	if err != nil {
		return err
	}
	return runBench(inv, p, c.benchFlags, false)
}

type benchMixedCmd struct {
	produceFlags `embed:""`
	consumeFlags `embed:""`
	benchFlags   `embed:""`
}

// Run measures both.
func (c *benchMixedCmd) Run(inv *core.Invocation) error {
	p, err := c.benchFlags.plan(bench.Mixed)
	if err != nil {
		return err
	}
	c.produceFlags.into(&p)
	p.Consumers, p.PollMessages = c.Consumers, c.Poll
	return runBench(inv, p, c.benchFlags, false)
}

// benchFloorCmd runs the same against the floor.
type benchFloorCmd struct {
	Produce floorProduceCmd `cmd:"" name:"produce" help:"Benchmark sends; each batch is validated and written with one pwrite."`
	Consume floorConsumeCmd `cmd:"" name:"consume" help:"Benchmark polls; each is served with one pread."`
}

type floorProduceCmd struct {
	benchProduceCmd `embed:""`
}

// Run measures sends against the floor.
func (c *floorProduceCmd) Run(inv *core.Invocation) error {
	p, err := c.plan()
	if err != nil {
		return err
	}
	return runBench(inv, p, c.benchFlags, true)
}

type floorConsumeCmd struct {
	benchConsumeCmd `embed:""`
}

// Run measures polls against the floor.
func (c *floorConsumeCmd) Run(inv *core.Invocation) error {
	p, err := c.plan()
	if err != nil {
		return err
	}
	return runBench(inv, p, c.benchFlags, true)
}

// runBench runs a plan against a server that is there, one of its own, or the floor.
func runBench(inv *core.Invocation, p bench.Plan, f benchFlags, useFloor bool) (err error) {
	if err := p.Check(); err != nil {
		return core.BadUsage("%v", err)
	}
	rounds, err := f.turns()
	if err != nil {
		return err
	}
	file, err := openReport(f.Report)
	if err != nil {
		return err
	}
	defer file.close()
	if f.Program != "" {
		return benchPrograms(inv, p, f, useFloor, rounds, file)
	}
	target, stop, err := benchTarget(inv, f, useFloor)
	if err != nil {
		return err
	}
	defer func() {
		if serr := stop(); err == nil {
			err = serr
		}
	}()
	stopProfile, err := servercmd.StartProfile(f.Profile)
	if err != nil {
		return err
	}
	defer func() {
		if perr := stopProfile(); err == nil {
			err = perr
		}
	}()
	remove, err := tidyBench(inv, f, useFloor, p)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	inv.Out.Executing("bench %s against %s: %s", p.Kind, target.Name, p.Summary())
	if inv.Out.Terse && !useFloor && !f.Start && !serverIsThere(inv, f) {
		inv.Out.Line("Measuring a temporary server. To measure a running cluster, pass --brokers.")
	}
	res, err := bench.Run(inv.Ctx, p, target, progressWriter(inv))
	if err != nil {
		return core.Failed(err, "run the benchmark")
	}
	t := res.Table()
	inv.Out.Sheet(output.Sheet{Header: inv.Out.Header(t.Header...), Rows: t.Rows, Doc: res})
	for _, n := range res.Notes() {
		inv.Out.Line("%s", n)
	}
	return errors.Join(res.Err(), file.write(inv, res.Page(commandLine(inv.Args))))
}

// tidyBench returns a function that removes what a run creates on a server that keeps running. A topic or directory that the user named is
// kept, with a notice.
func tidyBench(inv *core.Invocation, f benchFlags, useFloor bool, p bench.Plan) (remove func() error, err error) {
	switch {
	case useFloor || !serverIsThere(inv, f):
		return func() error {
			if f.Data != "" {
				inv.Out.Line("The server's files were kept in %s.", f.Data)
			}
			return nil
		}, nil
	case f.Topic != "":
		return func() error {
			inv.Out.Line("Topic %s was kept; to delete it: whippet topic delete %s %s",
				p.Topic, localnode.Quote(p.Stream), localnode.Quote(p.Topic))
			return nil
		}, nil
	}
	conn, err := inv.Connect()
	if err != nil {
		return nil, err
	}
	_, err = conn.Stream(inv.Ctx, p.Stream)
	made := errors.Is(err, client.ErrNotFound)
	if err != nil && !made {
		return nil, core.Failed(err, "look up stream %s", p.Stream)
	}
	return func() error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(inv.Ctx), removeTimeout) // Ctrl-C ends a run, not its tidying up
		defer cancel()
		err := conn.DeleteTopic(ctx, p.Stream, p.Topic)
		if err == nil && made {
			err = conn.DeleteStream(ctx, p.Stream)
		}
		if err != nil && !errors.Is(err, client.ErrNotFound) { // the run may have ended before it made them
			return core.Failed(err, "delete the benchmark's topic %s of stream %s", p.Topic, p.Stream)
		}
		return nil
	}, nil
}

// removeTimeout bounds the removal of a benchmark's topic.
const removeTimeout = 10 * time.Second

// benchPrograms runs a plan against servers of --program and of this program in turns, each time a new one.
func benchPrograms(inv *core.Invocation, p bench.Plan, f benchFlags, useFloor bool, rounds int, file *reportFile) error {
	switch {
	case useFloor:
		return core.BadUsage("--program cannot be used with the floor, which is the fixed baseline for all builds")
	case serverIsThere(inv, f):
		return core.BadUsage("--program starts its own servers, but the connection options specify a running one; " +
			"add --start-server to ignore them")
	case f.Profile != "":
		return core.BadUsage("--cpu-profile and --program are mutually exclusive")
	}
	return comparePrograms(inv, "bench "+p.Kind, f.nodeFlags, rounds, file, func(executable string) ([]bench.Metric, error) {
		res, err := (&bench.LocalServer{Executable: executable, Parent: f.Data}).Run(inv.Ctx, p, progressWriter(inv))
		if err != nil {
			return nil, err
		}
		return res.Measured(), nil
	})
}

// serverIsThere reports whether the user said where a server is, and wants that one.
func serverIsThere(inv *core.Invocation, f benchFlags) bool {
	return !f.Start && (inv.Globals.Connect != "" || inv.Given.SelectServer() || inv.Given.SelectUser())
}

// benchTarget finds or starts what is measured.
func benchTarget(inv *core.Invocation, f benchFlags, useFloor bool) (t bench.Target, stop func() error, err error) {
	stop = func() error { return nil }
	if serverIsThere(inv, f) && !useFloor {
		plan, err := inv.NewPlan(connect.Decide)
		if err != nil {
			return t, stop, err
		}
		return bench.Target{Name: strings.Join(plan.Options.Addresses, ", "), Options: plan.AdaptToPort(inv.Ctx)}, stop, nil
	}
	exe, err := os.Executable()
	if err != nil {
		return t, stop, fmt.Errorf("locate the whippet executable: %w", err)
	}
	own := &bench.LocalServer{Executable: exe, Floor: useFloor, Dir: f.Data}
	if f.Profile != "" {
		if own.Profile, err = filepath.Abs(f.Profile + ".server"); err != nil {
			return t, stop, err
		}
	}
	if err := touchMemory(inv, f.nodeFlags); err != nil {
		return t, stop, err
	}
	t, err = own.Start(inv.Ctx)
	if err != nil {
		return t, stop, errors.Join(err, own.Stop())
	}
	return t, own.Stop, nil
}

// reportFile is where the report of a run goes; nil = no report.
type reportFile struct {
	path  string
	empty bool // made by openReport, and nothing is in it yet
}

// openReport makes sure that a report can be written, before anything is measured: after it, minutes would be lost. A
// report that is there stays as it is until the new one is written.
func openReport(path string) (*reportFile, error) {
	if path == "" {
		return nil, nil
	}
	r := &reportFile{path: path, empty: true}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if errors.Is(err, fs.ErrExist) {
		r.empty = false
		f, err = os.OpenFile(path, os.O_WRONLY, 0)
	}
	if err == nil {
		err = f.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("--report: cannot write the report: %w", err)
	}
	return r, nil
}

// write writes the report and says where it is. The result is printed before it, so that it is not lost with the report.
func (r *reportFile) write(inv *core.Invocation, page report.Page) error {
	if r == nil {
		return nil
	}
	f, err := os.Create(r.path)
	if err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	r.empty = false
	err = page.Write(f)
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return fmt.Errorf("write the report: %w", err)
	}
	inv.Out.Line("report: %s", r.path)
	return nil
}

// figures prints the one table of a command, or doc as JSON, and writes the report that has it.
func (r *reportFile) figures(inv *core.Invocation, command, title string, t bench.Table, doc any) error {
	inv.Out.Sheet(output.Sheet{Header: t.Header, Rows: t.Rows, Doc: doc})
	return r.write(inv, report.Page{
		Title: "whippet " + command, Subtitle: time.Now().Format(time.RFC3339), Footer: commandLine(inv.Args),
		Tables: []report.Table{{Title: title, Header: t.Header, Rows: t.Rows}},
	})
}

// close removes a file that was made for a report that was never written.
func (r *reportFile) close() {
	if r != nil && r.empty {
		_ = os.Remove(r.path)
	}
}

// commandLine is the command as it can be typed again, secrets left out.
func commandLine(args []string) string {
	out := []string{"whippet"}
	hide := false
	for _, a := range args {
		switch {
		case hide:
			a, hide = "********", false
		case a == "--password" || a == "-p" || a == "--token" || a == "-t" || a == "--connect":
			hide = true
		case strings.HasPrefix(a, "--password=") || strings.HasPrefix(a, "--token=") || strings.HasPrefix(a, "--connect="):
			a, _, _ = strings.Cut(a, "=")
			a += "=********"
		}
		out = append(out, a)
	}
	return strings.Join(out, " ")
}

// floorServerCmd is the floor's process.
type floorServerCmd struct {
	Data      string `name:"data" required:"" placeholder:"DIR" help:"Data directory."`
	Address   string `name:"address" default:"127.0.0.1:0" placeholder:"HOST:PORT" help:"Listen address."`
	ReadyFile string `name:"ready-file" required:"" placeholder:"FILE" help:"Write the address to FILE when the server is ready."`
	Profile   string `name:"cpu-profile" placeholder:"FILE" help:"Write a CPU profile to FILE on exit."`
}

// Run serves until the process is told to stop.
func (c *floorServerCmd) Run(inv *core.Invocation) error {
	stopProfile, err := servercmd.StartProfile(c.Profile)
	if err != nil {
		return err
	}
	s, err := floor.Start(inv.Ctx, c.Address, c.Data)
	if err != nil {
		return errors.Join(err, stopProfile())
	}
	info := servercmd.NodeInfo{Name: "floor", PID: os.Getpid(), Addresses: localnode.Addresses{TCP: s.Address()}, Data: c.Data}
	if err := servercmd.WriteJSONFile(c.ReadyFile, info); err != nil {
		return errors.Join(fmt.Errorf("write the ready file: %w", err), s.Close())
	}
	<-inv.Ctx.Done()
	return errors.Join(s.Close(), stopProfile())
}

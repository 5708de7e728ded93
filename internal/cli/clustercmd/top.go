package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"charm.land/lipgloss/v2"
	"github.com/charmbracelet/x/term"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/base/units"
	"github.com/whippetmq/whippet/internal/cli/core"
	"github.com/whippetmq/whippet/internal/cli/output"
	"github.com/whippetmq/whippet/internal/cli/render"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

// TopCmd shows what moves in the cluster.
type TopCmd struct {
	Count int `name:"count" placeholder:"N" help:"Exit after N refreshes. Default: run until Ctrl-C."`
}

// look is what the cluster told at a time.
type look struct {
	at      time.Time
	nodes   *wire.NodeActivities // nil = the user may not see them
	streams []wire.StreamActivity
	queues  *queueBacklog
}

// queueBacklog sums the queues that the user may see.
type queueBacklog struct {
	Messages   uint64 `json:"backlog"`
	Incomplete bool   `json:"incomplete,omitempty"`
}

// sumBacklog takes the result of AllQueues, and returns nil if there are no queues to show.
func sumBacklog(queues []wire.QueueStatus, err error) *queueBacklog {
	if core.Concealed(err) || err == nil && len(queues) == 0 {
		return nil
	}
	b := &queueBacklog{Incomplete: err != nil}
	for _, q := range queues {
		total, complete := q.Total()
		b.Messages += total.Backlog
		b.Incomplete = b.Incomplete || !complete
	}
	return b
}

func (b *queueBacklog) line() string {
	if b.Incomplete {
		return fmt.Sprintf("Backlog    %9d     or more: the status of some queues is unavailable", b.Messages)
	}
	return fmt.Sprintf("Backlog    %9d     unfinished messages in queues", b.Messages)
}

// topView is a picture: what happened between two looks. Rates are in a second, times in microseconds.
type topView struct {
	Node      *string  `json:"node"` // that answers
	Received  *float64 `json:"received_messages"`
	Delivered *float64 `json:"delivered_messages"`
	Median    *uint64  `json:"send_median"` // until a send was answered; null when there was none
	Slow      *uint64  `json:"send_p99"`
	Lag       uint64   `json:"lag"`
	// LagIncomplete means that Lag omits Kafka groups whose coordinator is unreachable.
	LagIncomplete bool        `json:"lag_incomplete,omitempty"`
	Nodes         []nodeRates `json:"nodes"` // null: the user may not see them
	Topics        []topicRate `json:"topics"`

	Queues *queueBacklog `json:"queues,omitempty"`
}

type nodeRates struct {
	Name      string   `json:"name"`
	Role      string   `json:"role"`
	Reachable bool     `json:"reachable"`
	DiskFull  bool     `json:"disk_full"`
	Primaries *uint32  `json:"primaries"` // null: it did not tell
	Received  *float64 `json:"received_messages"`
	Delivered *float64 `json:"delivered_messages"`
	CPU       *float64 `json:"cpu"` // processors
	Memory    *uint64  `json:"memory"`
	DiskFree  *uint64  `json:"disk_free"`
}

type topicRate struct {
	Stream     string   `json:"stream"`
	Topic      string   `json:"topic"`
	Appended   *float64 `json:"appended_messages"` // null: the user may not read it
	Messages   *uint64  `json:"messages"`
	Bytes      *uint64  `json:"bytes"`
	Lag        *uint64  `json:"lag"` // null: it has no groups
	Leaderless int      `json:"partitions_without_primary"`
}

// Run refreshes the display until it is interrupted.
func (c *TopCmd) Run(inv *core.Invocation) error {
	if c.Count < 0 {
		return core.BadUsage("--count must not be negative, got %d", c.Count)
	}
	conn, err := inv.Connect()
	if err != nil {
		return err
	}
	screen := newScreen(inv)
	tick := time.NewTicker(core.WatchEvery)
	defer tick.Stop()
	var before *look
	for shown := 0; ; {
		now, err := lookAround(inv.Ctx, conn)
		switch {
		case inv.Ctx.Err() != nil:
			return nil
		case core.NoExtension(err):
			return errors.New("this server does not report activity; top requires a Whippet server, and a transport other than HTTP")
		case err != nil && before == nil, errors.Is(err, wire.ErrCannotEstablishConnection): // the latter: the retries are used up
			return core.Failed(err, "get the cluster's activity")
		case err != nil: // the next look may find another node
			screen.sorry(err)
		case before != nil || screen.redraws() && c.Count == 0: // the first look has no rates
			screen.show(compare(before, now))
			shown++
		}
		if c.Count > 0 && shown >= c.Count || inv.Out.Err() != nil {
			return nil
		}
		if err == nil {
			before = now
		}
		select {
		case <-inv.Ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

func lookAround(ctx context.Context, conn *client.Client) (*look, error) {
	ctx, cancel := context.WithTimeout(ctx, core.StatusLimit)
	defer cancel()
	nodes, err := conn.NodeActivity(ctx)
	if err != nil && !errors.Is(err, wire.ErrUnauthorized) {
		return nil, err
	}
	streams, err := conn.TopicActivity(ctx)
	if err != nil {
		return nil, err
	}
	at := time.Now() // a slow queue status must not distort the rates
	return &look{at, nodes, streams, sumBacklog(conn.AllQueues(ctx))}, nil
}

// compare makes a picture. Without an earlier look it has no rates.
func compare(before, now *look) *topView {
	v := &topView{Topics: []topicRate{}, Queues: now.queues}
	seconds := 0.0
	if before != nil {
		seconds = now.at.Sub(before.at).Seconds()
	} else {
		before = &look{}
	}
	rate := func(old, now uint64) *float64 {
		if seconds <= 0 {
			return nil
		}
		r := math.Round(float64(now-min(old, now))/seconds*10) / 10
		return &r
	}
	if now.nodes != nil {
		v.compareNodes(before.nodes, now.nodes, rate)
	}
	type key [2]uint32
	appended := map[key]uint64{}
	for _, s := range before.streams {
		for i := range s.Topics {
			appended[key{s.ID, s.Topics[i].ID}] = s.Topics[i].Appended
		}
	}
	for _, s := range now.streams {
		for i := range s.Topics {
			t := &s.Topics[i]
			r := topicRate{Stream: s.Name, Topic: t.Name}
			for _, node := range t.Primaries {
				if node == wire.NoNode {
					r.Leaderless++
				}
			}
			if t.Readable {
				r.Messages, r.Bytes, r.Appended = &t.Messages, &t.Bytes, rate(appended[key{s.ID, t.ID}], t.Appended)
			}
			v.LagIncomplete = v.LagIncomplete || t.LagUnknown
			for _, g := range t.Groups {
				if r.Lag == nil {
					r.Lag = new(uint64)
				}
				*r.Lag += g.Behind
				v.Lag += g.Behind
			}
			v.Topics = append(v.Topics, r)
		}
	}
	// What moves comes first.
	slices.SortStableFunc(v.Topics, func(a, b topicRate) int {
		return cmp.Or(
			cmp.Compare(b.Leaderless, a.Leaderless),
			cmp.Compare(value(b.Appended), value(a.Appended)),
			cmp.Compare(value(b.Lag), value(a.Lag)),
		)
	})
	return v
}

func value[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

func (v *topView) compareNodes(before, now *wire.NodeActivities, rate func(old, now uint64) *float64) {
	v.Nodes = []nodeRates{}
	var sends []uint64
	for i := range now.Nodes {
		n := &now.Nodes[i]
		r := nodeRates{Name: n.Name, Role: n.Role.String(), Reachable: n.Reachable}
		if f := n.Figures; f != nil {
			r.DiskFull, r.Primaries, r.Memory = f.DiskFull, &f.Primaries, &f.Memory
			if f.Disk > 0 {
				r.DiskFree = &f.DiskFree
			}
			if old := countedBefore(before, n); old != nil {
				r.Received, r.Delivered = rate(old.ReceivedMessages, f.ReceivedMessages), rate(old.DeliveredMessages, f.DeliveredMessages)
				if us := rate(old.CPU, f.CPU); us != nil {
					cpu := math.Round(*us/1e4) / 100
					r.CPU = &cpu
				}
				sends = slices.Grow(sends, len(f.Sends))[:max(len(sends), len(f.Sends))]
				for k, n := range f.Sends {
					if k < len(old.Sends) {
						n -= min(n, old.Sends[k])
					}
					sends[k] += n
				}
				v.Received, v.Delivered = sum(v.Received, r.Received), sum(v.Delivered, r.Delivered)
			}
		}
		v.Nodes = append(v.Nodes, r)
	}
	if int(now.Answering) < len(now.Nodes) {
		v.Node = &now.Nodes[now.Answering].Name
	}
	v.Median, v.Slow = quantile(sends, 0.5), quantile(sends, 0.99)
}

// countedBefore is what a node told in an earlier look; nothing when it was started since. nil = it is not known.
func countedBefore(before *wire.NodeActivities, n *wire.NodeActivity) *wire.NodeFigures {
	if before == nil {
		return nil
	}
	i := slices.IndexFunc(before.Nodes, func(old wire.NodeActivity) bool { return old.Name == n.Name })
	switch {
	case i < 0 || before.Nodes[i].Figures == nil:
		return nil
	case before.Nodes[i].StartCounter != n.StartCounter:
		return &wire.NodeFigures{}
	}
	return before.Nodes[i].Figures
}

func sum(a, b *float64) *float64 {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	s := *a + *b
	return &s
}

// quantile of what a histogram counted, as if it were even within a bucket; nil when nothing was.
func quantile(counts []uint64, q float64) *uint64 {
	if len(counts) == 0 || counts[len(counts)-1] == 0 {
		return nil
	}
	rank := q * float64(counts[len(counts)-1])
	i := slices.IndexFunc(counts, func(n uint64) bool { return float64(n) >= rank })
	at := wire.SendBound(i)
	if i == len(counts)-1 { // it took longer than the last bound
		at = wire.SendBound(i - 1)
		return &at
	}
	low, below := 0.0, 0.0
	if i > 0 {
		low, below = float64(wire.SendBound(i-1)), float64(counts[i-1])
	}
	at = uint64(low + (float64(at)-low)*(rank-below)/(float64(counts[i])-below))
	return &at
}

// screen is where the pictures go: over each other on a terminal, else one after the other.
type screen struct {
	inv     *core.Invocation
	file    *os.File // nil = no terminal
	history []float64
}

func newScreen(inv *core.Invocation) *screen {
	s := &screen{inv: inv}
	if !inv.Out.JSON && !inv.Out.Quiet && core.Interactive(inv.Stdout) {
		s.file, _ = inv.Stdout.(*os.File)
	}
	return s
}

func (s *screen) redraws() bool { return s.file != nil }

func (s *screen) sorry(err error) {
	_, _ = fmt.Fprintf(s.inv.Stderr, "Activity unavailable: %s\n", output.Escape(err.Error()))
}

// pastRates is how many pictures the line of blocks remembers.
const pastRates = 60

func (s *screen) show(v *topView) {
	if s.inv.Out.JSON {
		s.inv.Out.Document(v)
		return
	}
	if v.Received != nil {
		s.history = append(s.history, *v.Received)
		s.history = s.history[max(0, len(s.history)-pastRates):]
	}
	if s.file == nil {
		for _, l := range append(v.lines(s.inv.Out, s.history, math.MaxInt), "") {
			s.inv.Out.Line("%s", l)
		}
		return
	}
	width, height, err := term.GetSize(s.file.Fd())
	if err != nil || width < 1 || height < 2 { // serial lines and some containers report 0
		width, height = 80, 24
	}
	var b strings.Builder
	b.WriteString("\x1b[H")
	lines := v.lines(s.inv.Out, s.history, height-1)
	for _, l := range lines[:min(len(lines), height-1)] {
		b.WriteString(lipgloss.NewStyle().MaxWidth(width).Render(l) + "\x1b[K\n")
	}
	b.WriteString("\x1b[J")
	_, _ = io.WriteString(s.file, b.String()) // a terminal that is gone ends the command
}

// lines are the picture for people, in a height.
func (v *topView) lines(p *output.Printer, history []float64, height int) []string {
	stored := fmt.Sprintf("Commit p50 %9s", took(v.Median))
	if v.Slow != nil {
		stored += "     p99 " + took(v.Slow)
	}
	lag := fmt.Sprintf("Lag        %9d     messages not yet read by consumer groups", v.Lag)
	if v.LagIncomplete {
		lag = fmt.Sprintf("Lag        %9d     or more: a coordinator of Kafka groups is unreachable", v.Lag)
	}
	out := []string{v.headline(), ""}
	out = append(out,
		fmt.Sprintf("Received   %9s/s   %s", amount(v.Received), blocks(history)),
		fmt.Sprintf("Delivered  %9s/s", amount(v.Delivered)),
		stored,
		p.Terms(lag),
	)
	if v.Queues != nil {
		out = append(out, p.Terms(v.Queues.line()))
	}
	table := func(header []string, rows [][]string, from, to int) {
		out = append(append(out, ""), strings.Split(output.Columns(p.Header(header...), rows, from, to), "\n")...)
	}
	if v.Nodes != nil {
		var rows [][]string
		for _, n := range v.Nodes {
			state := "up"
			switch {
			case !n.Reachable:
				state = "unreachable"
			case n.DiskFull:
				state = "disk full"
			case n.Role == wire.RoleLeader.String():
				state = "up, leader"
			}
			cpu := "-"
			if n.CPU != nil {
				cpu = fmt.Sprintf("%.0f %%", *n.CPU*100)
			}
			rows = append(rows, []string{
				output.Escape(n.Name), state, render.WholeNumber(n.Primaries), amount(n.Received), amount(n.Delivered), cpu, size(n.Memory),
				size(n.DiskFree),
			})
		}
		table([]string{"NODE", "STATE", "PRIMARIES", "RECEIVED", "DELIVERED", "CPU", "MEMORY", "DISK FREE"}, rows, 2, 8)
	}
	if len(v.Topics) == 0 {
		return append(out, "", "No topics.")
	}
	fit := max(1, height-len(out)-3)
	var rows [][]string
	for _, t := range v.Topics[:min(fit, len(v.Topics))] {
		name := strings.ReplaceAll(output.Escape(t.Stream+"/"+t.Topic), "\n", " ")
		if p.KafkaTerms && t.Stream == metadata.KafkaStream {
			name = strings.TrimPrefix(name, t.Stream+"/")
		}
		if t.Leaderless > 0 {
			name += fmt.Sprintf(p.Terms(" (%s without a primary)"), render.Plural(uint32(t.Leaderless), "partition"))
		}
		rows = append(rows, []string{amount(t.Appended), render.WholeNumber(t.Messages), size(t.Bytes), render.WholeNumber(t.Lag), name})
	}
	table([]string{"MESSAGES/S", strings.ToUpper(p.StoredTitle("Messages")), "SIZE", "LAG", "TOPIC"}, rows, 0, 4)
	if more := len(v.Topics) - len(rows); more > 0 {
		out = append(out, fmt.Sprintf("%d more with less activity", more))
	}
	return out
}

// headline says how things are.
func (v *topView) headline() string {
	var away []string
	for _, n := range v.Nodes {
		if !n.Reachable {
			away = append(away, output.Escape(n.Name))
		}
	}
	state := "Whippet"
	switch {
	case len(away) == 1:
		state += ": " + away[0] + " is unreachable"
	case len(away) > 1:
		state += ": " + strings.Join(away, ", ") + " are unreachable"
	case len(v.Nodes) == 1:
		state += ": the node is up"
	case len(v.Nodes) > 1:
		state += fmt.Sprintf(": all %d nodes are up", len(v.Nodes))
	}
	if v.Node != nil && len(v.Nodes) > 1 {
		state += " (reported by " + output.Escape(*v.Node) + ")"
	}
	return state
}

func amount(rate *float64) string {
	switch {
	case rate == nil:
		return "-"
	case *rate > 0 && *rate < 10:
		return strconv.FormatFloat(*rate, 'f', 1, 64)
	}
	return strconv.FormatFloat(*rate, 'f', 0, 64)
}

func size(n *uint64) string {
	if n == nil {
		return "-"
	}
	return units.Size(*n)
}

// took writes a time to three digits.
func took(us *uint64) string {
	if us == nil {
		return "-"
	}
	d := time.Duration(*us) * time.Microsecond
	steps := []time.Duration{time.Second, 100 * time.Millisecond, 10 * time.Millisecond, time.Millisecond, 100 * time.Microsecond}
	for _, unit := range steps {
		if d >= unit {
			return d.Round(unit / 100).String()
		}
	}
	return d.String()
}

// blocks draws numbers beside each other, the highest in full height.
func blocks(history []float64) string {
	if len(history) == 0 {
		return ""
	}
	highest := slices.Max(history)
	var b strings.Builder
	for _, n := range history {
		step := 0
		if highest > 0 {
			step = int(math.Round(n / highest * 7))
		}
		b.WriteRune([]rune("▁▂▃▄▅▆▇█")[step])
	}
	return b.String()
}

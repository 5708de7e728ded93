package kafka

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/ops/localnode"
	"github.com/whippetmq/whippet/internal/testkit/testport"
)

// worker is a Connect worker in distributed mode.
type worker struct {
	*localnode.Process
	url string
}

func (c *cluster) startWorker(t *testing.T, set, name string, settings ...string) worker {
	url := "http://" + testport.Reserve(t)
	settings = append(settings, "bootstrap.servers="+c.brokers, "group.id=connect", "listeners="+url, "plugin.discovery=service_load",
		"config.storage.topic=connect-configs", "offset.storage.topic=connect-offsets", "status.storage.topic=connect-status",
		"offset.flush.interval.ms=1000")
	command := java(t, set, "org.apache.kafka.connect.cli.ConnectDistributed", writeFile(t, name+".properties", settings...))
	return worker{launch(t, name, command...), url}
}

// request repeats a request until it succeeds with a response that contains want.
func (w worker) request(t *testing.T, method, path string, body []byte, want string) {
	t.Helper()
	eventually(t, method+" "+path, func(ctx context.Context) error {
		failIfEnded(t, w.Process)
		req, err := http.NewRequestWithContext(ctx, method, w.url+path, bytes.NewReader(body))
		check(t, err)
		req.Header.Set("Content-Type", "application/json")
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if err == nil && (resp.StatusCode/100 != 2 || !strings.Contains(string(text), want)) {
			err = fmt.Errorf("%s: %s", resp.Status, text)
		}
		return err
	})
}

func (w worker) createConnector(t *testing.T, name string, config map[string]string) {
	t.Helper()
	body, err := json.Marshal(config)
	check(t, err)
	w.request(t, http.MethodPut, "/connectors/"+name+"/config", body, name)
}

// filePipeline copies one file to another through the topic "file".
type filePipeline struct {
	*cluster
	source, sink string
	lines        []string
}

var stringConverters = []string{
	"key.converter=org.apache.kafka.connect.storage.StringConverter", "value.converter=org.apache.kafka.connect.storage.StringConverter",
}

func (c *cluster) startFilePipeline(t *testing.T, w worker) *filePipeline {
	p := &filePipeline{cluster: c, source: filepath.Join(t.ArtifactDir(), "source.txt"), sink: filepath.Join(t.ArtifactDir(), "sink.txt")}
	check(t, os.WriteFile(p.source, nil, 0o600))
	w.createConnector(t, "source", map[string]string{"connector.class": "FileStreamSource", "file": p.source, "topic": "file"})
	w.createConnector(t, "sink", map[string]string{"connector.class": "FileStreamSink", "file": p.sink, "topics": "file"})
	return p
}

func (p *filePipeline) appendLines(t *testing.T) {
	t.Helper()
	lines := numbered("line-%d", len(p.lines), len(p.lines)+50)
	p.lines = append(p.lines, lines...)
	file, err := os.OpenFile(p.source, os.O_WRONLY|os.O_APPEND, 0)
	check(t, err)
	defer file.Close()
	_, err = fmt.Fprintln(file, strings.Join(lines, "\n"))
	check(t, err)
}

func (p *filePipeline) awaitSourceOffset(t *testing.T, w worker) {
	t.Helper()
	w.request(t, http.MethodGet, "/connectors/source/offsets", nil, fmt.Sprintf(`"position":%d}`, len(strings.Join(p.lines, "\n"))+1))
}

func (p *filePipeline) awaitSink(t *testing.T) {
	t.Helper()
	eventually(t, "the sink", func(context.Context) error {
		text, _ := os.ReadFile(p.sink) // it is empty until the connector starts
		return sameSet(strings.Fields(string(text)), p.lines)
	})
}

// copyLines appends to the source, and waits until the topic and the sink have all lines and both connectors have stored their offsets.
// It returns the records of the topic.
func (p *filePipeline) copyLines(t *testing.T, w worker) []*kgo.Record {
	t.Helper()
	p.appendLines(t)
	p.awaitSink(t)
	p.awaitSourceOffset(t, w)
	p.awaitCommitted(t, "connect-sink", "file")
	records := p.records(t, "file")
	check(t, sameSet(values(records), p.lines))
	return records
}

func TestConnect(t *testing.T) {
	c := startWhippet(t, 1)
	w := c.startWorker(t, "mirror", "worker", stringConverters...)
	c.startFilePipeline(t, w).copyLines(t, w)
}

// The worker writes its configuration in transactions, and the task commits records together with their source offsets. The second worker
// fences the producers of the first.
func TestConnectExactlyOnce(t *testing.T) {
	c := startWhippet(t, 3)
	settings := append([]string{"exactly.once.source.support=enabled", "scheduled.rebalance.max.delay.ms=0"}, stringConverters...)
	p := &filePipeline{cluster: c, source: filepath.Join(t.ArtifactDir(), "source.txt")}
	check(t, os.WriteFile(p.source, nil, 0o600))
	for _, name := range []string{"first", "second"} {
		w := c.startWorker(t, "mirror", name, settings...)
		w.createConnector(t, "source", map[string]string{
			"connector.class": "FileStreamSource", "file": p.source, "topic": "file", "exactly.once.support": "required",
		})
		p.appendLines(t)
		p.awaitSourceOffset(t, w)
		check(t, w.Kill())
	}
	c.awaitStable(t, "file")
	if got := c.committedValues(t, "file"); !slices.Equal(got, p.lines) {
		t.Errorf("got %q, want %q", got, p.lines)
	}
	if slices.ContainsFunc(c.records(t, "file"), func(r *kgo.Record) bool { return !r.Attrs.IsTransactional() }) {
		t.Error("the connector wrote outside a transaction")
	}
}

// The second worker knows the connectors and their offsets only from Connect's compacted topics.
func TestConnectFailover(t *testing.T) {
	c := startWhippet(t, 3)
	settings := append([]string{"scheduled.rebalance.max.delay.ms=0"}, stringConverters...)
	for _, topic := range []string{"config", "offset", "status"} {
		settings = append(settings, topic+".storage.segment.ms=1000", topic+".storage.min.cleanable.dirty.ratio=0.01")
	}
	first := c.startWorker(t, "mirror", "first", settings...)
	p := c.startFilePipeline(t, first)
	p.copyLines(t, first)
	c.nodes[c.leader(t, "connect-configs")].Kill()
	before := len(p.copyLines(t, first))
	c.awaitRecords(t, "connect-offsets", func(records []*kgo.Record) error {
		if len(records) != 1 || records[0].Offset == 0 {
			return fmt.Errorf("%d records for one connector: not compacted yet", len(records))
		}
		return nil
	})
	check(t, first.Kill())

	second := c.startWorker(t, "mirror", "second", settings...)
	if added := len(p.copyLines(t, second)) - before; added != 50 {
		t.Errorf("the second worker added %d records, want 50", added)
	}
}

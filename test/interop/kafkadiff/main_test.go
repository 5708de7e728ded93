package kafkadiff

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	whippetPath = flag.String("whippet", "", "the absolute path of the binary to compare with Kafka")
	kafkaJars   = flag.String("jars", "../../../bin/interop-kafka/kafka", "the directory of Kafka's jars")
	outDir      = flag.String("out", "../../../bin/kafka-diff", "the directory for transcripts, and Kafka's log and answers")
	firstSeed   = flag.Uint64("first", 0, "the first seed; 0 = a random one")
	seedCount   = flag.Uint64("seeds", 200, "the number of seeds")
	onlyThemes  = flag.String("themes", "", "skip the seeds whose theme does not match this regular expression")
	restarts    = flag.Int("restarts", 2, "the number of restarts in a sequence that has any")
	givenSteps  = flag.String("steps", "", "play these sequences, one per line, in place of random ones")
	shrinkKinds = flag.String("shrink", ".", "shrink the differences whose field matches this regular expression")
	reuse       = flag.Bool("reuse", false, "reuse Kafka's answers from earlier runs; they are valid until an operation's code changes")
)

func TestMain(m *testing.M) {
	operations = allOperations()
	m.Run()
}

const (
	// whippetBatch is how many sequences share a node. Its members expire after 45 s, so none may wait long for the others.
	whippetBatch = 2 * concurrentSessions
	// kafkaBatch limits the wait for Kafka's restart in the same way.
	kafkaBatch = 500
)

// comparison holds the latest answers of both servers, by sequence.
type comparison struct {
	t              *testing.T
	table          table
	server         *server // Kafka, once it has been needed
	kafka, whippet map[string][]answer
}

func (c *comparison) askKafka(sequences []sequence) {
	for batch := range slices.Chunk(sequences, kafkaBatch) {
		if c.server == nil {
			c.server = startKafka(c.t, *kafkaJars)
		}
		for i, answers := range c.server.play(c.t, batch) {
			c.kafka[batch[i].String()] = answers
		}
		encoded, err := json.Marshal(c.kafka)
		check(c.t, err)
		check(c.t, os.WriteFile(answersFile(), encoded, 0o600))
	}
}

func answersFile() string { return filepath.Join(*outDir, "kafka.json") }

func (c *comparison) verdict(q sequence) verdict {
	return c.table.compare(q, c.kafka[q.String()], c.whippet[q.String()])
}

func (c *comparison) play(sequences []sequence) (found []*mismatch) {
	c.askKafka(slices.DeleteFunc(slices.Clone(sequences), func(q sequence) bool { return c.kafka[q.String()] != nil }))
	for batch := range slices.Chunk(sequences, whippetBatch) {
		for i, answers := range playOnWhippet(c.t, *whippetPath, batch) {
			c.whippet[batch[i].String()] = answers
			found = append(found, c.verdict(batch[i]).unlisted)
		}
	}
	return found
}

// writeTranscript lists Kafka's answers, and Whippet's where they differ.
func (c *comparison) writeTranscript(name string, q sequence) {
	var b strings.Builder
	for i, st := range q[:min(len(c.kafka[q.String()]), len(c.whippet[q.String()]))] {
		kafka, whippet := c.kafka[q.String()][i], c.whippet[q.String()][i]
		fmt.Fprintf(&b, "%s\n%s", st, kafka)
		for _, field := range differingFields(kafka, whippet) {
			fmt.Fprintf(&b, "  ! %s = %s in Kafka, %s in Whippet\n", field, kafka.value(field), whippet.value(field))
		}
	}
	check(c.t, os.WriteFile(filepath.Join(*outDir, name+".txt"), []byte(b.String()), 0o600))
}

func selectSequences(t *testing.T) (names []string, sequences []sequence) {
	for line := range strings.Lines(*givenSteps) {
		q, err := parseSequence(line)
		check(t, err)
		names, sequences = append(names, fmt.Sprint("steps-", len(names)+1)), append(sequences, q)
	}
	if sequences != nil {
		return names, sequences
	}
	first, selected := *firstSeed, regexp.MustCompile(*onlyThemes)
	if first == 0 {
		first = 1 + rand.Uint64N(1e9)
	}
	t.Logf("-first %d -seeds %d", first, *seedCount)
	for seed := first; seed < first+*seedCount; seed++ {
		if name := themeOf(seed).name; selected.MatchString(name) {
			names, sequences = append(names, fmt.Sprint(name, "-", seed)), append(sequences, generate(seed, *restarts))
		}
	}
	if sequences == nil {
		t.Fatal("-seeds and -themes select no sequence")
	}
	return names, sequences
}

func TestWhippetMatchesKafka(t *testing.T) {
	if *whippetPath == "" {
		t.Skip("needs Apache Kafka: run make kafka-diff")
	}
	check(t, os.MkdirAll(*outDir, 0o750))
	c := &comparison{t: t, table: loadTable(t), kafka: map[string][]answer{}, whippet: map[string][]answer{}}
	if *reuse {
		check(t, json.Unmarshal([]byte(readFile(t, answersFile())), &c.kafka))
	}
	names, sequences := selectSequences(t)
	c.play(sequences)

	var steps, compared int
	listed, shortest := map[string]int{}, map[string]*mismatch{}
	for i, q := range sequences {
		v := c.verdict(q)
		steps, compared = steps+len(q), compared+v.compared
		for _, subject := range slices.Compact(slices.Sorted(slices.Values(v.allowed))) {
			listed[subject]++
		}
		c.writeTranscript(names[i], q)
		if m := v.unlisted; m != nil {
			t.Errorf("%s, step %d (%s): %s is %s in Kafka, %s in Whippet", names[i], v.compared, q[v.compared-1], m.field, m.kafka, m.whippet)
			if other := shortest[m.kind()]; other == nil || len(m.steps) < len(other.steps) {
				shortest[m.kind()] = m
			}
		}
	}
	t.Logf("%d sequences, %d of %d steps compared. Sequences by listed difference: %v", len(sequences), compared, steps, listed)
	selected := regexp.MustCompile(*shrinkKinds)
	maps.DeleteFunc(shortest, func(kind string, _ *mismatch) bool { return !selected.MatchString(kind) })
	for _, m := range shrink(slices.Collect(maps.Values(shortest)), c.play) {
		t.Log(m)
	}
}

package cli

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/topiccmd"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

// expectDurability checks Kafka's configs, Iggy's options and the CLI's rows for topics of the stream "kafka".
func (r adviceRig) expectDurability(want wire.Durability, topics ...string) {
	r.t.Helper()
	for _, name := range topics {
		caching := strconv.FormatBool(want == wire.DurabilityReplicated)
		r.expect("topic describe --json "+name, "", exitOK, fmt.Sprintf(`"name":"write.caching","value":%q`, caching))
		d, err := r.admin.Topic(r.ctx, "kafka", name)
		r.check(err)
		if rows := topiccmd.DurabilityRows(&d.Topic); rows[0][1] != want.String() {
			r.t.Fatalf("%s has %v, want %v", name, rows, want)
		}
	}
}

func TestDurabilityIsChosenAndSwitched(t *testing.T) {
	onAdviceRig(t, 1, func(_ *testing.T, r adviceRig) {
		r.must("topic create plain", "topic create kafka minimum 1 --set durability=replicated")
		r.must("topic create fast --durability replicated", "topic create kafka quick 1 --durability replicated")
		r.expectDurability(wire.DurabilityPersisted, "plain", "minimum")
		r.expectDurability(wire.DurabilityReplicated, "fast", "quick")

		r.must("topic alter-config plain --set write.caching=true", "topic update kafka minimum --set write.caching=true")
		r.must("topic alter-config fast --set flush.messages=1", "topic update kafka quick --reset write.caching")
		r.expectDurability(wire.DurabilityReplicated, "plain", "minimum")
		r.expectDurability(wire.DurabilityPersisted, "fast", "quick")

		for _, flags := range []string{
			"--durability persisted -c write.caching=true", "--durability replicated -c write.caching=false",
			"--durability replicated -c flush.ms=0", "-c write.caching=true -c flush.messages=1",
		} {
			for _, command := range []string{"topic create both ", "topic create kafka both 1 "} {
				if code, output := r.try(command+flags, ""); code == exitOK || !strings.Contains(output, "give only one") {
					r.t.Errorf("%s%s: %s", command, flags, output)
				}
			}
		}
	})
}

func TestRequestForDurabilityIsNotMetByACachingTopic(t *testing.T) {
	onAdviceRig(t, 1, func(t *testing.T, r adviceRig) {
		const advice = "topic alter-config payments --set write.caching=false"
		requests := []string{"--durability persisted", "-c flush.messages=1", "-c write.caching=false"}
		r.must("topic create payments --durability replicated", "topic create payments --if-not-exists")
		for _, request := range requests {
			r.expect("topic create payments --if-not-exists "+request, "", exitError, advice)
		}
		_, err := r.admin.EnsureTopic(r.ctx, "kafka", "payments", client.TopicConfig{Persisted: true})
		if !errors.Is(err, client.ErrNotPersisted) {
			t.Errorf("EnsureTopic: %v", err)
		}
		r.must(advice)
		for _, request := range requests {
			r.must("topic create payments --if-not-exists " + request)
		}
	})
}

func TestApplySwitchesTheDurability(t *testing.T) {
	onAdviceRig(t, 1, func(_ *testing.T, r adviceRig) {
		for _, want := range []wire.Durability{wire.DurabilityReplicated, wire.DurabilityPersisted, wire.DurabilityReplicated} {
			file := fmt.Sprintf("topics.payments.durability = %q", want)
			r.expect("apply -", file, exitOK)
			r.expectDurability(want, "payments")
			r.expect("apply - --json", file, exitOK, `"steps":[]`)
		}
	})
}

func TestRestoreKeepsOrOverridesTheDurability(t *testing.T) {
	onAdviceRig(t, 1, func(t *testing.T, r adviceRig) {
		dir := t.TempDir()
		r.must("topic create safe", "topic create fast --durability replicated", "backup create "+dir)
		for _, flags := range []string{
			"safe --as safe2", "fast --as safe3 -c flush.messages=1", "fast --as safe4 -c write.caching=false",
			"fast --as fast2", "safe --as fast3 -c write.caching=true",
		} {
			r.must("backup restore " + dir + " --topic " + flags)
		}
		r.expectDurability(wire.DurabilityPersisted, "safe2", "safe3", "safe4")
		r.expectDurability(wire.DurabilityReplicated, "fast2", "fast3")
	})
}

func TestDefaultWriteCachingYieldsToARequestForDurability(t *testing.T) {
	onAdviceRig(t, 1, func(t *testing.T, r adviceRig) {
		dir := t.TempDir()
		r.must("topic create a", "topic create kafka b 1 --set durability=replicated")
		r.must("topic create c --durability persisted", "topic create d -c flush.ms=5", "topic create kafka e 1 -c flush.messages=1")
		r.must("topic create f", "topic alter-config f --delete write.caching", "backup create "+dir)
		r.must("backup restore "+dir+" --topic f --as g", "backup restore "+dir+" --topic a --as h -c flush.messages=1")
		r.expectDurability(wire.DurabilityReplicated, "a", "b", "g")
		r.expectDurability(wire.DurabilityPersisted, "c", "d", "e", "f", "h")
	}, whippettest.WithConfig(func(c *server.Config) { c.Cluster.WriteCaching = true }))
}

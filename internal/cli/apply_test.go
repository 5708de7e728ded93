package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/cli/applycmd"
	"github.com/whippetmq/whippet/internal/testkit/speed"
	"github.com/whippetmq/whippet/internal/testkit/testwait"
	"github.com/whippetmq/whippet/internal/testkit/virtualtime"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
)

// shopFile has every kind of step but the updates, and values that read back in another form or have no effect.
const shopFile = `streams = ["shop"]
[topics.orders]
partitions = 2
configs = { "retention.ms" = "7d", "segment.bytes" = "10MB", "compression.type" = "producer", "preallocate" = true, "min.insync.replicas" = 1 }
[topics."shop.dead"]
[queues.mailers]
topics = ["orders"]
dead_letter = "shop/dead"
start = "latest"
[users.billing]
password_env = "PASSWORD"
quotas = { consumer_byte_rate = "20MiB", request_percentage = 12.5 }
acls = [
  { consumer = true, topic = "orders", group = "billing" },
  { deny = true, operation = "all", topic = "*", host = "2001:DB8:0::1" },
]
`

const billingPassword = "billing-secret"

// applyRig runs commands as root against a cluster in virtual time.
type applyRig struct {
	t       *testing.T
	ctx     context.Context
	connect string
	dialer  client.Dialer
	printed func(text string) // is called with each piece of output; may be nil
}

func newApplyRig(t *testing.T, nodes int, options ...whippettest.Option) applyRig {
	cluster := whippettest.StartCluster(t, nodes, options...)
	return applyRig{t: t, ctx: t.Context(), connect: cluster.ConnectionString(), dialer: cluster}
}

func onApplyRig(t *testing.T, nodes int, test func(*testing.T, applyRig)) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) { test(t, newApplyRig(t, nodes)) })
}

func (r applyRig) as(user, password string) applyRig {
	r.connect = strings.Replace(r.connect, "iggy:iggy@", user+":"+password+"@", 1)
	return r
}

type observedOutput struct {
	text    strings.Builder
	printed func(string)
}

func (o *observedOutput) Write(p []byte) (int, error) {
	if o.printed != nil {
		o.printed(string(p))
	}
	return o.text.Write(p)
}

func (r applyRig) try(line, stdin string) (code int, output string) {
	out := &observedOutput{printed: r.printed}
	code = Run(r.ctx, Process{
		Name: "whippet", Args: append(strings.Fields(line), "--connect", r.connect), Stdin: strings.NewReader(stdin), Stdout: out, Stderr: out,
		Getenv: func(name string) string { return map[string]string{"PASSWORD": billingPassword}[name] }, Dialer: r.dialer,
	})
	return code, out.text.String()
}

// expect checks the exit code, and that the output has each of the texts.
func (r applyRig) expect(line, stdin string, code int, texts ...string) string {
	r.t.Helper()
	got, output := r.try(line, stdin)
	missing := slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(output, text) })
	if got != code || missing || strings.Contains(output, billingPassword) {
		r.t.Fatalf("%s: exit code %d, want %d and %q, and no password, in:\n%s", line, got, code, texts, output)
	}
	return output
}

func (r applyRig) must(lines ...string) (output string) {
	r.t.Helper()
	for _, line := range lines {
		output += r.expect(line, "", exitOK)
	}
	return output
}

// expectShop checks the result of shopFile with other commands than apply.
func (r applyRig) expectShop() {
	r.t.Helper()
	r.expect("topic describe orders --json", "", exitOK, `"partitions_count":2`, `"name":"retention.ms","value":"604800000"`)
	r.must("topic get shop dead")
	r.expect("queue get orders mailers --json", "", exitOK, `"shop/dead"`, `"latest"`)
	const want = `TOPIC|LITERAL|*|User:billing|2001:DB8:0::1|ALL|DENY
TOPIC|LITERAL|orders|User:billing|*|READ|ALLOW
TOPIC|LITERAL|orders|User:billing|*|DESCRIBE|ALLOW
GROUP|LITERAL|billing|User:billing|*|READ|ALLOW
billing|-|-|consumer_byte_rate|20971520
billing|-|-|request_percentage|12.5
`
	if got := r.must("acl list -l list", "quota list -l list"); got != want {
		r.t.Fatalf("the ACLs and quotas are:\n%s", got)
	}
	r.as("billing", billingPassword).must("topic describe orders")
	r.expect("apply - --dry-run --prune-acls", shopFile, exitOK, "The cluster matches the file.")
}

func TestApplyTwice(t *testing.T) {
	t.Parallel()
	virtualtime.Test(t, func(t *testing.T) {
		log := filepath.Join(t.TempDir(), "audit.jsonl")
		r := newApplyRig(t, 1, whippettest.WithConfig(func(c *server.Config) {
			c.Audit.File = log
			c.Audit.Events = []string{"admin"}
		}))
		eventsUpTo := func(marker string) int { // the log is written in the background
			var text []byte
			r.must("stream create " + marker)
			testwait.For(t, "the event of "+marker, func() bool {
				text, _ = os.ReadFile(log)
				return bytes.Contains(text, []byte(marker))
			})
			return bytes.Count(text, []byte("\n"))
		}
		r.expect("apply - --dry-run", shopFile, exitError, "create topic orders: partitions=2", "Would apply 10 changes.", "first ACL")
		r.expect("apply - --dry-run", "[topics.a]\nsize = 1", exitUsage, "standard input: line 2: topics.a.size: unknown key")
		if events := eventsUpTo("marker-1"); events != 1 {
			t.Fatalf("the dry run has added %d events", events-1)
		}
		r.expect("apply -", asPowerShell(shopFile), exitOK, "Applied 10 changes.", "preallocate: No effect")
		r.expectShop()

		first := eventsUpTo("marker-2")
		r.expect("apply - --prune-acls", strings.Replace(shopFile, "PASSWORD", "UNSET", 1), exitOK, "The cluster matches the file.")
		r.expect("apply - --json", "topics.orders.replicas = 3", exitOK, `"steps":[]`)
		if second := eventsUpTo("marker-3"); first < 10 || second != first+1 {
			t.Errorf("%d events after the first run, and %d more from the second", first, second-first-1)
		}
	})
}

func TestApplyChangesNothingUnlessThePlanIsValid(t *testing.T) {
	onApplyRig(t, 3, func(t *testing.T, r applyRig) {
		r.must("topic create old -p 2", "group seek readers --to start --topic old")
		for entry, want := range map[string]string{
			"[topics.old]\npartitions = 3":                     `"whippet topic add-partitions old --num 1"`,
			"[topics.old]\nreplicas = 1":                       `"whippet topic alter-config old --replication-factor 1"`,
			"[topics.old.configs]\n'min.insync.replicas' = 3":  "could not update topic old: min.insync.replicas cannot exceed 2",
			"[topics.wide]\nreplicas = 5":                      "could not create topic wide: replication factor 5 is not possible",
			"[queues.readers]\ntopics = 'old'":                 "has the name of a consumer group",
			"[queues.q]\ntopics = 'old'\ndead_letter = 'nope'": "needs the topic nope",
			"[users.iggy]":                                 "user iggy is root",
			"[users.ann]\npassword_env = 'UNSET'":          "could not create user ann: the variable that password_env names has no password",
			"[users.ann]\npassword_file = '/no/such/file'": "password_file names is unreadable",
		} {
			r.expect("apply -", shopFile+entry, exitUsage, want, "nothing was changed")
			r.expect("apply - --dry-run", shopFile+entry, exitUsage, want)
		}
		r.expect("apply -", shopFile+"#"+strings.Repeat(" ", 16<<20), exitUsage, "exceeds 16 MiB")
		r.expect("apply - --dry-run", shopFile, exitError, "Would apply 10 changes.")
	})
}

func TestApplyReadsPasswordsBesideTheFile(t *testing.T) {
	onApplyRig(t, 1, func(t *testing.T, r applyRig) {
		dir := t.TempDir()
		write := func(name, text string) {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		command := "apply " + filepath.Join(dir, "f.toml")
		write("f.toml", asPowerShell("[users.ann]\npassword_file = 'ann.txt'\n"))
		write("ann.txt", billingPassword+"\nmore\n")
		r.expect(command, "", exitUsage, "several lines")
		write("ann.txt", strings.Repeat(billingPassword, 10))
		r.expect(command, "", exitUsage, "must be 3 to 100 bytes")
		write("ann.txt", asPowerShell(billingPassword+"\n"))
		r.expect(command, "", exitOK, "create user ann")
		write("ann.txt", "changed")
		r.expect(command, "", exitOK, "matches")
		r.as("ann", billingPassword).must("me")
	})
}

func TestApplyHidesAPasswordInPlaceOfItsSource(t *testing.T) {
	onApplyRig(t, 1, func(t *testing.T, r applyRig) {
		paths := []string{billingPassword, t.TempDir()}
		for _, text := range []string{"", "a\nb", "a", "a\x00b"} {
			path := filepath.Join(t.TempDir(), billingPassword)
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			paths = append(paths, path)
		}
		for _, line := range []string{"apply -", "apply - --json"} { // expect refuses the password in any output
			r.expect(line, "users.ann.password_env = '"+billingPassword+"'", exitUsage, "password_env")
			for _, path := range paths {
				r.expect(line, "users.ann.password_file = '"+path+"'", exitUsage, "password_file")
			}
			if plan := r.expect(line+" --dry-run", "users.ann.password_env = 'PASSWORD'", exitError, "ann"); strings.Contains(plan, "PASSWORD") {
				t.Errorf("the plan names the variable:\n%s", plan)
			}
		}
	})
}

func TestApplyReleasesAHoldOnHiddenTopicsOnlyIfAllowed(t *testing.T) {
	onApplyRig(t, 1, func(t *testing.T, r applyRig) {
		r.must("user create team secret", "topic create visible", "topic create hidden", "queue create visible q", "queue create hidden q",
			"queue create visible solo", "acl add --allow-principal team --operation all --topic visible --group q")
		r.as("team", "secret").expect("apply -", "queues.q = {topics = 'visible', hold_retention = false}", exitUsage,
			"topics that you may not see", "nothing was changed", "--allow-deletion")
		r.expect("apply -", "queues.solo = {topics = 'visible', hold_retention = false}", exitOK, "Applied 1 change.")
	})
}

func TestApplyAdvisesARerunOnlyIfItMayHelp(t *testing.T) {
	onApplyRig(t, 1, func(t *testing.T, r applyRig) {
		const advice = "Apply the file again"
		r.must("user create team secret", "topic create a", "acl add --allow-principal team --operation all --topic a --group q")
		output := r.afterPlan("acl remove --principal team").as("team", "secret").
			expect("apply -", "queues.q.topics = 'a'", exitUsage, "Applied 0 of 1 changes")
		if strings.Contains(output, advice) {
			t.Errorf("a denial has the advice to run again:\n%s", output)
		}
		r.afterPlan("topic delete a", "topic create a").expect("apply -", "queues.q.topics = 'a'", exitUsage, advice)
	})
}

func TestApplyCreatesADeadLetterTopicInAnUnlistedStream(t *testing.T) {
	onApplyRig(t, 1, func(t *testing.T, r applyRig) {
		r.must("stream create shop")
		r.expect("apply -", strings.TrimPrefix(shopFile, `streams = ["shop"]`), exitOK)
		r.expectShop()
	})
}

func TestApplyDoesNotPruneWhileAMirrorCopiesACLs(t *testing.T) {
	t.Parallel()
	source, profiles := whippettest.Start(t), t.TempDir()
	if err := os.WriteFile(filepath.Join(profiles, "old.toml"), []byte(`hosts = ["`+source.KafkaAddr()+`"]`), 0o600); err != nil {
		t.Fatal(err)
	}
	node := whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) { c.Mirror.ProfilesDir = profiles }))
	r := applyRig{t: t, ctx: t.Context(), connect: node.ConnectionString()}
	r.must("acl add --allow-principal ann --operation read --topic a",
		"mirror create m --profile old --topics .* --groups= --acls --bootstrap "+source.KafkaAddr())
	const file = "users.ann.acls = {deny = true, operation = 'write', topic = 'a'}"
	r.expect("apply - --prune-acls", file, exitUsage, "omit --prune-acls", "nothing was changed")
	r.expect("apply -", file, exitOK, "mirror m copies ACLs", "Applied 1 change.")
}

func TestApplyConcurrently(t *testing.T) {
	onApplyRig(t, 3, func(t *testing.T, r applyRig) {
		var runs sync.WaitGroup
		for range 5 {
			runs.Go(func() {
				if code, output := r.try("apply - --prune-acls", shopFile); code != exitOK {
					t.Errorf("exit code %d:\n%s", code, output)
				}
			})
		}
		runs.Wait()
		r.expectShop()
	})
}

// afterPlan returns a rig that runs commands between a plan and its execution.
func (r applyRig) afterPlan(lines ...string) applyRig {
	var once sync.Once
	racing := r
	racing.printed = func(string) { once.Do(func() { r.must(lines...) }) }
	return racing
}

func TestApplyNoticesChangesAfterThePlan(t *testing.T) {
	onApplyRig(t, 1, func(t *testing.T, r applyRig) {
		const file = "streams = ['s']\ntopics.a.partitions = 2\nqueues.q = {topics = 'a', max_locks = 9}\nusers.ann.password_env = 'PASSWORD'"
		r.afterPlan("stream create s", "topic create a -p 2", "queue create a q --max-locks 9", "user create ann secret").
			expect("apply -", file, exitOK)
		r.afterPlan("topic create c -p 1").expect("apply -", "[topics.b]\n[topics.c]\npartitions = 2\n[topics.d]", exitUsage,
			"could not create topic c: another client has just created it", "Applied 1 of 3 changes")
		r.afterPlan("queue create b q2").expect("apply -", "queues.q2 = {topics = 'b', max_locks = 9}", exitUsage, "another client")

		r.afterPlan("topic delete b", "topic create b").expect("apply -", "topics.b.configs.'retention.ms' = '1h'", exitUsage, "StalePin")
		r.afterPlan("topic delete b", "topic create b").expect("apply -", "queues.q3.topics = 'b'", exitUsage, "StalePin")
		r.afterPlan("queue delete a q", "queue create a q").expect("apply -", "queues.q = {topics = 'a', max_locks = 8}", exitUsage, "StalePin")
	})
}

// killingDialer ends a command once it has sent some requests, so that the last one takes effect without a reply.
type killingDialer struct {
	client.Dialer

	remaining atomic.Int32
	kill      context.CancelFunc
}

func (d *killingDialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := d.Dialer.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return killingConn{conn, d}, nil
}

type killingConn struct {
	net.Conn

	d *killingDialer
}

func (c killingConn) Write(p []byte) (int, error) {
	if c.d.remaining.Load() <= 0 {
		return 0, net.ErrClosed
	}
	n, err := c.Conn.Write(p)
	if c.d.remaining.Add(-1) == 0 {
		c.d.kill()
	}
	return n, err
}

func TestApplyKilledAfterEachStep(t *testing.T) {
	t.Parallel()
	virtualtime.Require(t)
	const file = shopFile + "[queues.auditors]\ntopics = 'orders'"
	reports := map[string]bool{}
	for writes, killed := int32(1), true; killed && !t.Failed(); writes++ {
		virtualtime.Test(t, func(t *testing.T) {
			r := newApplyRig(t, 1)
			r.must("acl add --allow-principal billing --producer --topic orders", "topic create orders -p 2", "queue create orders mailers")
			r.must("queue update orders mailers --set share.auto.offset.reset=latest")
			dialer := &killingDialer{Dialer: r.dialer}
			dialer.remaining.Store(math.MaxInt32)
			victim := r
			arm := sync.OnceFunc(func() { dialer.remaining.Store(writes) })
			victim.printed = func(string) { arm() } // nothing changes before the plan is printed
			victim.dialer = dialer
			victim.ctx, dialer.kill = context.WithCancel(t.Context())
			defer dialer.kill()
			code, output := victim.try("apply - --prune-acls", file)
			killed = code != exitOK
			if _, report, found := strings.Cut(output, "\nApplied "); found && killed {
				reports[report] = true
			}
			r.expect("apply - --prune-acls", file, exitOK)
			r.expectShop()
			r.must("queue get orders auditors")
		})
	}
	if steps := 10; len(reports) < steps {
		t.Errorf("the runs were killed in only %d of %d steps: %v", len(reports), steps, reports)
	}
}

func TestApplyFailsOnADeniedRead(t *testing.T) {
	onApplyRig(t, 1, func(t *testing.T, r applyRig) {
		r.must("user create team secret", "topic create hidden", "topic create visible", "queue create visible theirs", "stream create s",
			"acl add --allow-principal team --operation all --pattern prefixed --topic team-",
			"acl add --allow-principal team --operation read --topic visible",
			"acl add --deny-principal team --operation all --group theirs")
		team := r.as("team", "secret")
		for entry, want := range map[string]string{
			"topics.hidden = {}":                           "could not read topic hidden",
			"topics.absent = {}":                           "could not read topic absent",
			"topics.visible.configs.'retention.ms' = '1d'": "could not read the configs of topic visible",
			"queues.theirs.topics = 'visible'":             "could not read queue theirs on visible",
			"streams = ['s']":                              "could not read stream s",
			"users.team = {}":                              "could not list the users",
		} {
			team.expect("apply -", "topics.team-a = {}\n"+entry, exitUsage, want, "nothing was changed")
		}
		r.must("acl add --allow-principal team --operation describe --cluster")
		for _, entry := range []string{
			"users.ann.password_env = 'PASSWORD'", "users.team = {}", "users.ann.acls = {producer = true, topic = 'a'}",
		} {
			team.expect("apply - --prune-acls", "topics.team-a = {}\n"+entry, exitUsage, "denied", "nothing was changed")
		}
		r.must("acl remove --principal team --cluster")
		team.expect("apply -", "topics.team-a.replicas = 1\ntopics.visible = {}", exitOK, "create topic team-a", "Applied 1 change.")
	})
}

func TestApplyPrunesACLs(t *testing.T) {
	onApplyRig(t, 1, func(t *testing.T, r applyRig) {
		r.expect("apply -", shopFile, exitOK)
		r.must("acl add --allow-principal * --allow-principal other --operation describe --topic orders")
		const reduced = "users.'*' = {}\nusers.billing.acls = {operation = 'read', group = 'billing'}"
		r.expect("apply - --dry-run", reduced, exitOK, "keep unlisted ACL: allow User:billing read on topic orders")
		r.expect("apply - --prune-acls --dry-run", reduced, exitError, "remove ACL: allow User:billing read on topic orders")
		r.must("acl check billing read topic:orders")
		r.expect("apply - --prune-acls", reduced, exitOK, "Applied 2 changes.")
		const want = `TOPIC|LITERAL|*|User:billing|2001:DB8:0::1|ALL|DENY
TOPIC|LITERAL|orders|User:*|*|DESCRIBE|ALLOW
TOPIC|LITERAL|orders|User:other|*|DESCRIBE|ALLOW
GROUP|LITERAL|billing|User:billing|*|READ|ALLOW
`
		if got := r.must("acl list -l list"); got != want {
			t.Errorf("the remaining ACLs are:\n%s", got)
		}
	})
}

func TestApplyNeedsPermissionToDeleteRecords(t *testing.T) {
	onApplyRig(t, 1, func(t *testing.T, r applyRig) {
		r.must("topic create a", "topic create held -c segment.ms=1h", "queue create held q")
		r.expect("topic produce a", "1\n2\n", exitOK)
		r.expect("topic produce held", "1\n2\n", exitOK)
		time.Sleep(2 * time.Minute) // the records age
		r.expect("apply -", "topics.a.configs.'retention.ms' = '7d'", exitOK, "Applied 1 change.")

		const shorter = "topics.new = {}\ntopics.a.configs.'retention.ms' = '1m'"
		r.expect("apply - --dry-run", shorter, exitError, "topic a: ", "2 records")
		r.expect("apply -", shorter, exitUsage, "2 records", "nothing was changed", "--allow-deletion")
		r.expect("apply -", "topics.a.configs.'cleanup.policy' = 'compact'", exitUsage, "Compaction deletes", "--allow-deletion")
		r.expect("apply -", "topics.held.configs.'retention.ms' = '1m'\nqueues.q = {topics = 'held', hold_retention = false}", exitUsage,
			"several steps change how long", "--allow-deletion")

		_, output := r.try("apply - --allow-deletion --json", shorter)
		var doc applycmd.View
		_, document, _ := strings.Cut(output, "{")
		err := json.Unmarshal([]byte("{"+document), &doc)
		if err != nil || len(doc.Steps) != 2 || !doc.Steps[1].Done || doc.Steps[1].Deletes["a"] == "" ||
			doc.Steps[1].Previous["retention.ms"] != "604800000" {
			t.Fatalf("%v in:\n%s", err, output)
		}
		r.expect("apply - --dry-run", shorter, exitOK)
	})
}

func TestKubernetesApplyWaitsForItsLoginButNotForAllNodes(t *testing.T) {
	onCluster(t, 3, func(t *testing.T, cluster *whippettest.Cluster, job *chartJob) {
		file := filepath.Join(t.TempDir(), "f.toml")
		if err := os.WriteFile(file, []byte("topics.orders.replicas = 3"), 0o600); err != nil {
			t.Fatal(err)
		}
		cluster.Nodes()[2].Kill()
		job.variables["WHIPPET_PASSWORD"] = "rotated"
		var rotation sync.WaitGroup
		defer rotation.Wait()
		rotation.Go(func() {
			time.Sleep(2 * time.Minute) // until a kubelet has updated the nodes' file
			root := applyRig{t: t, ctx: t.Context(), connect: cluster.Nodes()[0].ConnectionString(), dialer: cluster}
			if code, output := root.try("user password iggy iggy rotated", ""); code != exitOK {
				t.Error(output)
			}
		})
		job.expect("kubernetes apply --nodes 3 "+file, exitOK, "Applied 1 change.")
		job.expect("apply --dry-run "+file, exitOK, "matches")
		began := time.Now()
		job.expect("kubernetes apply --nodes 4 --limit 20s "+file, exitError, "only 3 of 4 nodes are active")
		if waited := time.Since(began); waited < 20*time.Second || waited > time.Minute {
			t.Errorf("the job has waited %v for the fourth node", waited)
		}
	})
}

// BenchmarkApplyPlan has the target of 5 s for 2,000 topics and 10,000 ACLs, on a cluster that lacks them and on one that has them.
func BenchmarkApplyPlan(b *testing.B) {
	for _, topics := range []int{500, 2000} {
		var file strings.Builder
		for i := range topics {
			fmt.Fprintf(&file, "[topics.t%d]\nconfigs = {'retention.ms' = '7d'}\n", i)
			fmt.Fprintf(&file, "[users.u%d]\nacls = [{producer = true, consumer = true, topic = 't%[1]d'}, {consumer = true, group = 'g'}]\n", i)
		}
		connect := whippettest.Start(b).ConnectionString()
		run := func(b *testing.B, want int, flags ...string) {
			var errs strings.Builder
			code := Run(b.Context(), Process{
				Args: append([]string{"apply", "-", "--connect", connect}, flags...), Stdin: strings.NewReader(file.String()),
				Stdout: io.Discard, Stderr: &errs, Getenv: func(string) string { return "" },
			})
			if code != want {
				b.Fatalf("exit code %d: %s", code, &errs)
			}
		}
		measure := func(state string, want int) {
			b.Run(fmt.Sprintf("topics=%d/%s", topics, state), func(b *testing.B) {
				for b.Loop() {
					run(b, want, "--dry-run")
				}
				if took := b.Elapsed() / time.Duration(b.N); took > 5*time.Second {
					speed.Missed(b, "the plan took %v, want 5 s", took)
				}
			})
		}
		measure("missing", exitError)
		run(b, exitOK)
		measure("existing", exitOK)
	}
}

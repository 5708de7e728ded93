package apply

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/ops/spec"
	"github.com/whippetmq/whippet/wire"
)

func mustParse(t testing.TB, text string) *File {
	t.Helper()
	f, err := Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func literalACL(permission, user, operation, resourceType, name string) wire.ACL {
	return wire.ACL{
		Permission: permission, Principal: "User:" + user, Host: "*", Operation: operation,
		ResourceType: resourceType, PatternType: "LITERAL", Name: name,
	}
}

func TestEveryFormOfTOMLGivesTheSameFile(t *testing.T) {
	want := &File{
		Streams: []string{"shop"},
		Topics: []Topic{
			{Name: "shop.orders", Partitions: 6, Replicas: 3, Configs: spec.Configs{"retention.ms": "604800000", "cleanup.policy": "compact"}},
			{Name: "dead", Configs: spec.Configs{}},
		},
		Queues: []Queue{{Name: "mailers", Topics: []string{"shop.orders"}, Configs: spec.Configs{
			"errors.deadletterqueue.topic.name": "dead", "share.record.lock.duration.ms": "60000", wire.QueueOrderByKey: "true",
			"whippet.allow.delays": "true",
		}}},
		Users: []User{{
			Name: "billing", Password: PasswordSource{Env: "PASSWORD"},
			Quotas: []quota.Change{{Entity: quota.Entity{User: quota.Name("billing")}, Key: quota.ConsumerByteRate, Value: 20 << 20}},
			ACLs: []wire.ACL{
				literalACL("ALLOW", "billing", "READ", "TOPIC", "dead"), literalACL("ALLOW", "billing", "DESCRIBE", "TOPIC", "dead"),
				literalACL("ALLOW", "billing", "READ", "GROUP", "g"),
				{
					Permission: "DENY", Principal: "User:billing", Host: "10.0.0.0/8", Operation: "WRITE",
					ResourceType: "TOPIC", PatternType: "PREFIXED", Name: "shop.",
				},
			},
		}},
	}
	const usual = `streams = ["shop"]
[topics."shop.orders"]
partitions = 6
replicas = 3
configs = { "retention.ms" = "7d", "cleanup.policy" = "compact" }
[topics.dead]
[queues.mailers]
topics = ["shop.orders"]
dead_letter = "dead"
lock_duration = "1m"
order_by_key = true
allow_delays = true
[users.billing]
password_env = "PASSWORD" # a comment
quotas = { consumer_byte_rate = "20MiB" }
acls = [
  { consumer = true, topic = "dead", group = "g" },
  { deny = true, host = "10.0.0.0/8", operation = "write", topic = "shop.", pattern = "prefixed" },
]`
	for name, text := range map[string]string{
		"usual": usual,
		"CRLF":  strings.ReplaceAll(usual, "\n", "\r\n"),
		"other spellings": `streams = ['shop', "shop"]
[queues.mailers]
topics = "shop.orders"
dead_letter = 'dead'
order_by_key = "yes"
configs = { "share.record.lock.duration.ms" = 60_000, "whippet.allow.delays" = "on" }
[topics.'shop.orders'.configs]
"Retention.MS" = 604_800_000
"cleanup.policy" = " Compact "
[topics."shop.orders"]
partitions = "6"
replication_factor = 3
[topics]
dead = {}
[[users.billing.acls]]
operation = "read, describe"
topic = ["dead"]
[[users.billing.acls]]
consumer = true
topic = "dead"
group = "g"
[[users.billing.acls]]
deny = true
host = ["10.0.0.0/8"]
operation = ["WRITE"]
topic = "shop."
resource_pattern_type = "PREFIXED"
[users.billing]
password_env = "PASSWORD"
quotas.consumer_byte_rate = 20971520`,
	} {
		if diff := cmp.Diff(want, mustParse(t, text)); diff != "" {
			t.Errorf("%s:\n%s", name, diff)
		}
	}
}

func TestBadFileNamesItsLine(t *testing.T) {
	const queue, user = "[queues.q]\ntopics = ['t']\n", "[users.ann]\n"
	const caching = "[topics.a]\ndurability = 'replicated'\n[topics.a.configs]\n"
	many := "[" + strings.Repeat("'a',", 400) + "]"
	for text, want := range map[string]string{
		"# nothing\n":                                "the file lists no streams",
		"topics:\n  - a":                             "line 1: invalid TOML: expected '=' after key",
		"[topics.a]\npartitions = six":               "line 2: invalid TOML: unexpected character",
		"[topics.a]\nconfigs = {":                    "line 2: invalid TOML",
		"\n[topic.a]":                                "line 2: topic: unknown key: use one of streams, topics, queues, users",
		"[Topics.a]":                                 "line 1: Topics: unknown key",
		"[topics.a]\npartition = 3":                  "line 2: topics.a.partition: unknown key: use one of partitions,",
		"\n[topics.shop.parcels]":                    `line 2: topics.shop.parcels: unknown key`,
		"[users.ann.lee]":                            `in quotes, as in "ann.lee"`,
		"[topics.shop.partitions]":                   "line 1: topics.shop.partitions: expected a single value",
		"[topics.a]\nconfigs = {retention.ms = 1}":   `line 2: topics.a.configs.retention: expected a single value: put a name that has a dot`,
		"[topics.a]\ndurability = 'disk'":            "line 2: topics.a.durability: expected persisted or replicated",
		"topics.a.configs.durability = 'persisted'":  "use write.caching",
		caching + "'write.caching' = false":          "line 2: topics.a.durability: the same setting as the config write.caching",
		caching + "'flush.ms' = 0":                   "write.caching=true contradicts",
		"[topics.a]\n[topics.a]":                     "line 2: topics.a: defined twice",
		"[topics.a]\nreplicas = 1\nreplicas = 2":     "line 3: topics.a.replicas: defined twice",
		"topics.a = 1\n[topics.a.b]":                 "line 2: topics.a is defined twice",
		"[topics.a]\n[[topics.a]]":                   "line 2: topics.a: defined twice",
		"[[topics]]\nname = 'a'":                     "line 1: topics: expected a table of names",
		"topics = ['a']":                             "line 1: topics: expected a table of names",
		"[topics]\na = 3":                            "line 2: topics.a: expected a table with the keys",
		"a.a.a.a.a.a.a.a.a.a = 1":                    "the key has too many dots",
		"streams = ['']":                             "line 1: streams: a name must be 1 to 255 bytes",
		"streams = [\n1]":                            "line 2: streams: expected a string",
		"[topics.'a b']":                             `line 1: topics."a b": "a b" is not a valid topic name`,
		"[topics.__consumer_offsets]":                "is not a valid topic name",
		"[topics.a]\npartitions = 0":                 "line 2: topics.a.partitions: expected a positive whole number",
		"[topics.a]\npartitions = 1.5":               "expected a positive whole number",
		"topics.a.configs.'retention.ms' = '1M'":     `invalid value "1M" for retention.ms`,
		"topics.a.configs.'retention.msec' = 1":      `unknown topic config "retention.msec"`,
		"[queues.q]":                                 "line 1: queues.q: name its topics",
		queue + "backoff = 5":                        `line 3: queues.q.backoff: "5" is not a duration`,
		queue + "backoff = '2m'":                     "exceeds",
		queue + "start = 'soon'":                     "expected earliest, latest",
		queue + "dead_letter = ''":                   "line 3: queues.q.dead_letter: the value is empty",
		queue + "configs = {color = 'red'}":          `unknown queue config "color"`,
		user + "password = 'hunter2'":                "line 2: users.ann.password: unknown key: use one of password_env, password_file",
		user + "password_env = hunter2":              "line 2: ",
		user + "password_file = 'hunter2":            "line 2: ",
		user + "password_env = ''":                   "line 2: users.ann.password_env: the value is empty",
		user + "password_env='A'\npassword_file='b'": "mutually exclusive",
		"users.a.password_env = 'A'":                 "must be 3 to 50 bytes",
		"[users.'User:ann']":                         "write the name without User:",
		"[groups.'Group:ops']":                       "write the name without Group:",
		"[groups.'*']":                               "* is no group",
		"groups.ops.password_env = 'A'":              "password_env",
		"users.'*'.quotas.connections_max = 1":       "takes only ACLs",
		user + "quotas = {speed = 1}":                `line 2: users.ann.quotas.speed: unknown quota "speed"`,
		user + "quotas = {connections_max = 0}":      "must be a positive number",
		user + "acls = ['read']":                     "line 2: users.ann.acls: expected a table with the keys operation,",
		user + "acls = [\n{consumer = true},\n]":     "line 3: users.ann.acls: producer takes topics",
		user + "acls = {operation = 'read'}":         "name a resource with topic, group, transactional_id or cluster",
		user + "acls = {topic = 'a'}":                "name the operations with operation, producer or consumer",

		"[topics.a]\nreplicas = 1\nreplication_factor = 1":                     "replication_factor: the same setting as replicas",
		"topics.a.configs = {'segment.ms' = '1h', 'SEGMENT.MS' = '2h'}":        "segment.ms is set twice",
		user + "acls = {consumer = true, topic = 'a', denied = true}":          "users.ann.acls.denied: unknown key",
		user + "acls = {consumer = true, topic = 'a', deny = 'maybe'}":         `"maybe" is not true or false`,
		user + "acls = {consumer = true, topic = 'a', host = []}":              "a host or operation is empty",
		user + "acls = {consumer = true, topic = 'a', host = 'db'}":            `host "db" is not an IP address`,
		user + "acls = {consumer = true, topic = ''}":                          "not empty",
		user + "acls = {consumer = true, topic = 'a*'}":                        "use a prefixed pattern",
		user + "acls = {consumer=true, topic=" + many + ", host=" + many + "}": "at most 100000 ACLs",
	} {
		if _, err := Parse([]byte(text)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%.100q: got %v, want %q", text, err, want)
		}
	}
}

func TestTooManyValuesAreRefusedBeforeParsing(t *testing.T) {
	for _, value := range []string{"1,", "[", "{a=", "{a.a.a.a.a.a=1},"} {
		text := []byte("streams = [" + strings.Repeat(value, (4<<20)/len(value)))
		var err error
		allocations := testing.AllocsPerRun(1, func() { _, err = Parse(text) })
		if err == nil || !strings.Contains(err.Error(), "too many values") || allocations > 20 {
			t.Errorf("%s: %v after %v allocations", value, err, allocations)
		}
	}
}

// FuzzParse also checks that the plan for an empty cluster creates everything.
func FuzzParse(f *testing.F) {
	f.Add("streams = ['s']\n[topics.a]\nconfigs = {'retention.ms' = '1d'}\n[queues.q]\ntopics = ['a']")
	f.Add("[[users.u.acls]]\nproducer = true\ntopic = 'a'")
	f.Add("[users.ann]\nacls = [{consumer = true, topic = 'a'}]\nquotas.connections_max = 1")
	f.Fuzz(func(t *testing.T, text string) {
		file, err := Parse([]byte(text))
		if err != nil {
			return
		}
		plan := NewPlan(file, &State{}, true)
		if len(plan.Steps)+len(plan.Conflicts) < len(file.Streams)+len(file.Topics)+len(file.Queues) {
			t.Errorf("the plan is incomplete: %+v", plan)
		}
	})
}

package iggyserver

import (
	"bytes"
	"encoding/base64"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/whippettest"
)

var (
	iggyServer = flag.String("iggy-server", "", "the absolute path of Iggy's server")
	whippet    = flag.String("whippet", "", "the absolute path of the binary that imports")
)

const orders = " /streams/shop/topics/orders/"

// move is an import from Iggy into an empty node.
type move struct {
	t        *testing.T
	from, to *node
}

func newMove(t *testing.T) move {
	if *iggyServer == "" {
		t.Skip("run make interop-import IGGY_SERVER=FILE")
	}
	s := whippettest.Start(t)
	to := node{t: t, tcp: s.Addr(), url: s.URL()}
	return move{t, startIggy(t), to.loggedIn("/users/login", `{"username":"iggy","password":"iggy"}`)}
}

// run runs a command on the target, and expects success and a text in its output.
func (m move) run(want, command string, more ...string) {
	m.t.Helper()
	cmd := exec.CommandContext(m.t.Context(), *whippet, append(strings.Fields(command), more...)...)
	cmd.Env = []string{"WHIPPET_CONNECT=" + m.to.connectionString(), "WHIPPET_HOME=" + m.t.TempDir(), "WHIPPET_KEYRING=off"}
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), want) {
		m.t.Fatalf("whippet %s: %v; want %q in:\n%s", command, err, want, out)
	}
	m.t.Logf("whippet %s:\n%s", command, out)
}

// send appends one batch to shop/orders. Every other message has headers.
func (n *node) send(partition byte, count int) {
	encode := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	messages := make([]string, count)
	for i := range messages {
		var headers string
		if i%2 == 0 {
			headers = fmt.Sprintf(`,"user_headers":[{"key":{"kind":"string","value":%q},"value":{"kind":"string","value":%q}},`+
				`{"key":{"kind":"string","value":%q},"value":{"kind":"uint8","value":%q}}]`,
				encode("colour"), encode("grün"), encode("n"), encode("\x07"))
		}
		messages[i] = fmt.Sprintf(`{"id":0,"payload":%q%s}`, encode(fmt.Sprint("order ", i)), headers)
	}
	n.do("POST"+orders+"messages", fmt.Sprintf(`{"partitioning":{"kind":"partition_id","value":%q},"messages":[%s]}`,
		encode(string([]byte{partition, 0, 0, 0})), strings.Join(messages, ",")))
}

// commit stores an offset in shop/orders. id is JSON.
func (n *node) commit(kind, id string, partition, offset int) {
	n.do("PUT"+orders+"consumer-offsets",
		fmt.Sprintf(`{"consumer_kind":%q,"consumer_id":%s,"partition_id":%d,"offset":%d}`, kind, id, partition, offset))
}

const permissions = `{"global":{"manage_servers":false,"read_servers":true,"manage_users":false,"read_users":false,"manage_streams":false,
	"read_streams":false,"manage_topics":false,"read_topics":false,"poll_messages":false,"send_messages":false},
	"streams":{"1":{"manage_stream":false,"read_stream":true,"manage_topics":false,"read_topics":false,"poll_messages":false,
	"send_messages":false,"topics":{"1":{"manage_topic":false,"read_topic":true,"poll_messages":true,"send_messages":false}}}}}`

// fill creates objects whose ids a target would not choose by itself. It returns a token of alice.
func (n *node) fill() (token string) {
	n.do("POST /streams", `{"name":"deleted"}`)
	n.do("POST /streams", `{"name":"shop"}`)
	n.do("DELETE /streams/deleted", "")
	n.do("POST /streams/shop/topics", `{"name":"idle","partitions_count":1}`)
	n.do("POST /streams/shop/topics", `{"name":"orders","partitions_count":3,"options":{"compression_algorithm":"gzip",
		"message_expiry":"7 days","max_topic_size":"4 GiB","segment_size":"16 MiB","durability":"persisted"}}`)
	for _, group := range []string{"deleted", "billing", "kafka.cg.reports"} {
		n.do("POST"+orders+"consumer-groups", fmt.Sprintf(`{"name":%q}`, group))
	}
	n.do("DELETE"+orders+"consumer-groups/deleted", "")
	n.do("POST /users", `{"username":"alice","password":"her-password","status":"active","permissions":`+permissions+`}`)
	n.do("POST /users", `{"username":"bob","password":"his-password","status":"inactive","permissions":null}`)
	var created struct{ Token string }
	alice := n.loggedIn("/users/login", `{"username":"alice","password":"her-password"}`)
	n.decode(alice.do("POST /personal-access-tokens", `{"name":"deploy","expiry":3600000000}`), &created)
	return created.Token
}

func TestImport(t *testing.T) {
	m := newMove(t)
	token := m.from.fill()
	supplement := filepath.Join(t.TempDir(), "supplement.toml")
	text := fmt.Sprintf("consumers = ['audit', 7]\n[users.alice]\npassword = 'her-password'\ntokens.deploy = %q\n", token)
	if err := os.WriteFile(supplement, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	pass := "import iggy --json " + m.from.connectionString()

	m.from.send(0, 1000)
	m.from.send(0, 200)
	m.from.send(1, 3)
	m.from.commitAsMember("billing", 5)
	m.run(`"remaining_messages":1203,`, pass, "--supplement", supplement, "--dry-run")
	expectContent(t, m.to, nil)
	m.run(`"copied_messages":1203,`, pass, "--supplement", supplement)
	m.run(`"copied_messages":0,`, pass, "--supplement", supplement)

	m.from.send(0, 10)
	m.from.commitAsMember("billing", 1100)
	m.from.commit("consumer", `"audit"`, 0, 0)
	m.from.commit("consumer", `7`, 1, 2)
	m.from.commit("external_group", `"billing"`, 0, 4711)
	for partition, next := range []int{1205, 3, 0} { // as Iggy's Kafka gateway commits: behind, at the end, and in an empty partition
		m.from.commit("external_group", `"kafka.cg.reports"`, partition, next)
	}
	original := m.from.content()
	m.run(`"offsets_count":7,"users_count":3,"copied_messages":10,`, pass, "--supplement", supplement, "--final")
	expectContent(t, m.to, original)
	m.run(`"copied_messages":0,`, pass, "--supplement", supplement, "--final")
	expectContent(t, m.to, original)
	expectContent(t, m.from, original)
	for _, topic := range []string{"idle", "orders"} { // Iggy's "replicated" is only a minimum
		if got := m.to.do("GET /streams/shop/topics/"+topic, ""); !bytes.Contains(got, []byte("persisted")) ||
			bytes.Contains(got, []byte(`"replicated"`)) {
			t.Errorf("the durability of %s is not persisted: %s", topic, got)
		}
	}

	m.to.loggedIn("/users/login", `{"username":"alice","password":"her-password"}`)
	alice := m.to.loggedIn("/personal-access-tokens/login", fmt.Sprintf(`{"token":%q}`, token))
	alice.do("GET"+orders+"messages?consumer_id=1&partition_id=0", "")

	m.run("", "consumer copy shop orders kafka.cg.reports reports --kind external-group --to-kind kafka-group")
	m.run(`"offset":1205`, "topic consume shop.orders --group reports --num 1 --json")
	m.to.send(1, 1) // the topic accepts writes, and its offsets continue
	m.run(`"offset":3`, "message poll shop orders 1 --last --json")
}

// A page of protocol 0.12.3 has at most 1000 entries.
func TestLongLists(t *testing.T) {
	m := newMove(t)
	m.from.fill()
	for i := range 1000 {
		m.from.do("POST /streams", fmt.Sprintf(`{"name":"stream-%d"}`, i))
		m.from.do("POST /streams/shop/topics/idle/consumer-groups", fmt.Sprintf(`{"name":"group-%d"}`, i))
	}
	m.run(`"streams_count":1001,"topics_count":2,"partitions_count":4,"groups_count":1002,`,
		"import iggy --json --final", m.from.connectionString())
	if streams, groups := m.to.list("/streams"), m.to.list("/streams/shop/topics/idle/consumer-groups"); len(streams)+len(groups) != 2001 {
		t.Errorf("the target has %d streams and %d groups", len(streams), len(groups))
	}
}

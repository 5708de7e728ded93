package kafka

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/whippetmq/whippet/internal/testkit/testport"
)

// startPostgres starts a server with logical replication, and returns its port and a function that runs SQL.
func startPostgres(t *testing.T) (port string, sql func(string)) {
	bin := strings.TrimSpace(run(t, "", "pg_config", "--bindir"))
	dir, err := os.MkdirTemp("", "postgres") // the test's own directories are closed to other users
	check(t, err)
	t.Cleanup(func() { check(t, os.RemoveAll(dir)) })
	var user []string
	if os.Getuid() == 0 { // PostgreSQL does not run as root
		run(t, "", "chown", "postgres", dir)
		user = []string{"setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups", "--pdeathsig=keep"}
	}
	_, port, err = net.SplitHostPort(testport.Reserve(t))
	check(t, err)
	run(t, "", append(user, filepath.Join(bin, "initdb"), "-D", dir, "--username=postgres", "--auth=trust", "--no-sync", "--locale=C")...)
	server := launch(t, "postgres", append(user, filepath.Join(bin, "postgres"), "-D", dir, "-h", "127.0.0.1", "-p", port, "-k", "", "-F",
		"-c", "wal_level=logical")...)
	t.Cleanup(func() {
		if server.Signal(syscall.SIGQUIT) == nil { // an immediate shutdown, which also ends its children
			<-server.Done()
		}
	})
	psql := []string{filepath.Join(bin, "psql"), "-X", "-h", "127.0.0.1", "-p", port, "-U", "postgres", "-v", "ON_ERROR_STOP=1"}
	eventually(t, "PostgreSQL", func(ctx context.Context) error {
		_, err := try(ctx, "SELECT 1", psql...)
		return err
	})
	return port, func(statements string) { run(t, statements, psql...) }
}

func TestDebezium(t *testing.T) {
	const topic = "shop.public.items"
	c := startWhippet(t, 3)
	// A plugin path lists directories that contain plugins.
	plugins := t.TempDir()
	check(t, os.Symlink(installed(t, "debezium"), filepath.Join(plugins, "debezium")))
	w := c.startWorker(t, "kafka", "worker", "plugin.path="+plugins,
		"key.converter=org.apache.kafka.connect.json.JsonConverter", "key.converter.schemas.enable=false",
		"value.converter=org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable=false")
	port, sql := startPostgres(t)
	sql("CREATE TABLE items (id int PRIMARY KEY, name text); INSERT INTO items VALUES (1, 'tea'), (2, 'milk');")
	w.createConnector(t, "shop", map[string]string{
		"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput", "topic.prefix": "shop",
		"database.hostname": "127.0.0.1", "database.port": port, "database.user": "postgres", "database.dbname": "postgres",
	})
	var want []string
	await := func(events ...string) {
		t.Helper()
		want = append(want, events...)
		c.awaitRecords(t, topic, func(records []*kgo.Record) error {
			if got := changeEvents(t, records); !slices.Equal(got, want) {
				return fmt.Errorf("got %q, want %q", got, want)
			}
			return nil
		})
	}
	await(`{"id":1} r tea`, `{"id":2} r milk`)

	c.nodes[c.leader(t, topic)].Kill()
	sql("INSERT INTO items VALUES (3, 'jam'); UPDATE items SET name = 'chai' WHERE id = 1; DELETE FROM items WHERE id = 2;")
	await(`{"id":3} c jam`, `{"id":1} u chai`, `{"id":2} d `, `{"id":2} tombstone`)
	w.request(t, "GET", "/connectors/shop/offsets", nil, `"lsn_proc"`)
}

// changeEvents describes each record by its key, its operation and the row's new name.
func changeEvents(t *testing.T, records []*kgo.Record) (events []string) {
	for _, r := range records {
		if r.Value == nil {
			events = append(events, string(r.Key)+" tombstone")
			continue
		}
		var change struct {
			Op    string
			After struct{ Name string }
		}
		check(t, json.Unmarshal(r.Value, &change))
		events = append(events, fmt.Sprintf("%s %s %s", r.Key, change.Op, change.After.Name))
	}
	return events
}

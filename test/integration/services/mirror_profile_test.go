package server

import (
	"bytes"
	"fmt"
	"log/slog"
	"net"
	"path"
	"sync/atomic"
	"testing"

	"github.com/whippetmq/whippet/internal/testkit/sourcetest"
	"github.com/whippetmq/whippet/wire"
)

// acceptCounter counts the connections of a listener.
type acceptCounter struct {
	net.Listener

	accepted atomic.Int32
}

func (l *acceptCounter) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.accepted.Add(1)
	}
	return conn, err
}

func TestMirrorDialsOnlyTheHostsOfItsProfile(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		m, unlisted := startMirrorTarget(f, 2), &acceptCounter{Listener: f.listen(8, 9092)}
		defer sourcetest.Start(f.listen(sourceMachine, 9092), unlisted).Close()
		create := func(machine int) error {
			return m.admin.CreateMirror(t.Context(), mirrorSettings(func(s *wire.MirrorSettings) { s.Bootstrap[0] = kafkaAddressOf(machine) }))
		}
		m.wantError(create(8), `"127.0.0.8:9092" is not in the hosts of profile p`)
		m.wantError(create(sourceMachine), `broker 1 advertises "127.0.0.8:9092"`)
		if n := unlisted.accepted.Load(); n > 0 {
			t.Errorf("the unlisted address got %d connections", n)
		}
		m.writeProfile(1, "hosts = ['127.0.0.*:9092']")
		m.wantError(create(sourceMachine), "n2 cannot use the source")
		m.writeProfile(2, "hosts = ['127.0.0.*:9092']")
		m.wantError(create(1), "the source is this cluster")
		m.must(create(sourceMachine))
	})
}

func TestMirrorPasswordIsRotatedAndNeverStored(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, f *fleet) {
		const secret = "correct-horse"
		var seen bytes.Buffer
		f.log = slog.NewTextHandler(&seen, &slog.HandlerOptions{Level: slog.LevelDebug})
		m, needsLogin := startMirrorTarget(f, 1), func(c *Config) { c.Kafka.AnonymousUser = "" }
		m.startWhippetSource(needsLogin)
		usePassword := func(password string) {
			m.writeProfile(1, sourceProfile+"insecure = true\nsasl = {mechanism = 'PLAIN', username = 'iggy', password = '"+password+"'}")
		}
		usePassword(secret)
		refusal := m.admin.CreateMirror(t.Context(), mirrorSettings())
		m.wantError(refusal, "SASL_AUTHENTICATION_FAILED")
		usePassword("iggy")
		m.create()
		m.awaitSynced("t")

		m.must(f.connect(sourceMachine).ChangePassword(t.Context(), "iggy", "iggy", secret))
		f.stop(sourceMachine)
		f.start(sourceMachine, withKafka, needsLogin)
		usePassword(secret)
		m.awaitSynced("t")

		status, err := m.admin.Mirror(t.Context(), "m")
		m.must(err)
		f.stopAll()
		fmt.Fprint(&seen, refusal, status)
		var readAll func(dir string)
		readAll = func(dir string) {
			entries, err := f.disks[1].List(dir)
			m.must(err)
			for _, e := range entries {
				if name := path.Join(dir, e.Name); e.Dir {
					readAll(name)
				} else {
					seen.Write(f.readFile(1, name))
				}
			}
		}
		if readAll(dataDir); bytes.Contains(seen.Bytes(), []byte(secret)) {
			t.Error("the password is in a reply, the log or the data directory")
		}
	})
}

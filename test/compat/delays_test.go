package compat

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/wire"
)

// The delays fixture holds a killed node whose queues have delayed records, and a backup of it.
const delaysArchive = "delays.zip"

// delayedQueues are named after where their state is when the node is killed.
var delayedQueues = []string{inCheckpoint, inLog}

// A delayed record's payload is its name. The fixture is opened an hour after the recording, so only "overdue" is due by then.
var delays = []struct {
	name  string
	delay time.Duration
}{{"last", 6 * time.Hour}, {"overdue", 30 * time.Minute}, {"next", 3 * time.Hour}}

func (s *site) delayedQueue(name string) *client.Queue {
	return s.client.Queue("kafka", "reminders-"+name, name)
}

func recordDelays(t *testing.T, dir string) {
	ctx := bounded(t)
	files := t.TempDir()
	s := startSite(t, files, "node", map[string]string{}, nil)
	due := map[string]time.Time{}
	var messages []client.Message
	for _, d := range delays {
		due[d.name] = time.Now().Add(d.delay).Truncate(time.Second)
		messages = append(messages, client.Message{Payload: []byte(d.name), DeliverAt: due[d.name]})
	}
	messages = append(messages, client.Message{Payload: []byte("finished")})
	for _, name := range delayedQueues {
		if name == inLog {
			s.cluster.Node(0).Set = encryption()
			restart(t, s.cluster)
		}
		topic := s.createTopic(t, "reminders-"+name, nil)
		config := client.QueueConfig{AllowDelays: true, DeadLetterTopic: s.createTopic(t, "dead-"+name, nil)}
		must(t, s.client.CreateQueue(ctx, "kafka", topic, name, config))
		_, err := s.client.Send(ctx, "kafka", topic, wire.PartitionID(0), messages...)
		must(t, err)
		queue := s.delayedQueue(name)
		acknowledge(t, queue, wire.AckAccept, receive(t, queue, "finished")...)
		s.awaitDelayed(t, name, len(delays))
	}
	s.save(t, "due", due)
	runCommand(t, s.cluster, "backup", "create", filepath.Join(files, "backup"))
	recordTime(t, files)
	killForRecording(t, s.cluster)
	pack(t, files, filepath.Join(dir, delaysArchive))
}

func TestDelayedRecords(t *testing.T) {
	t.Parallel()
	eachRelease(t, func(t *testing.T, dir string) {
		if !hasDelaysAndPrunes(dir) {
			return
		}
		t.Run("data", func(t *testing.T) {
			t.Parallel()
			files := unpack(t, filepath.Join(dir, delaysArchive))
			assumeLostPageCache(t, filepath.Join(files, "node"))
			checkDelays(t, startSite(t, files, "node", encryption(), nil))
		})
		t.Run("backup", func(t *testing.T) {
			t.Parallel()
			files := unpack(t, filepath.Join(dir, delaysArchive))
			s := startSite(t, files, "restored", encryption(), nil)
			runCommand(t, s.cluster, "backup", "restore", filepath.Join(files, "backup"))
			checkDelays(t, s)
		})
	})
}

// checkDelays steps the node's clock to just before each record's time, and lets it run from there.
func checkDelays(t *testing.T, s *site) {
	const lead = time.Second
	var due map[string]time.Time
	s.load(t, "due", &due)
	for _, name := range delayedQueues {
		queue := s.delayedQueue(name)
		acknowledge(t, queue, wire.AckAccept, receive(t, queue, "overdue")...)
		s.awaitDelayed(t, name, 2)
	}
	for i, record := range []string{"next", "last"} {
		step := setClock(t, s.cluster.Options.ClockFile, due[record].Add(-lead))
		for _, name := range delayedQueues {
			queue := s.delayedQueue(name)
			receipts := receive(t, queue, record)
			early := due[record].Sub(time.Now().Add(step))
			if early > 0 {
				t.Errorf("queue %s has delivered %q %v early", name, record, early)
			}
			acknowledge(t, queue, wire.AckAccept, receipts...)
			s.awaitDelayed(t, name, 1-i)
		}
	}
}

// awaitDelayed waits until a queue holds back count records, and has none locked or dead.
func (s *site) awaitDelayed(t *testing.T, name string, count int) {
	t.Helper()
	const format = "delayed=%d locked=%d dead=%d"
	awaitText(t, fmt.Sprintf(format, count, 0, 0), func(ctx context.Context) (string, error) {
		status, err := s.client.QueueStatus(ctx, "kafka", "reminders-"+name, name)
		if err != nil {
			return "", err
		}
		p := status.Partitions[0]
		if p.Unavailable {
			return "unavailable", nil
		}
		return fmt.Sprintf(format, p.Delayed, p.Locked, p.Dead), nil
	})
}

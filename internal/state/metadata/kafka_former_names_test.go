package metadata

import (
	"fmt"
	"slices"
	"testing"

	"github.com/whippetmq/whippet/internal/protocol/command"
	"github.com/whippetmq/whippet/wire"
)

// renameWays change the Kafka name of the topic of newRenameRig: n = 0 is its first name.
var renameWays = map[string]func(n int) (q wire.Request, kafkaName string){
	"stream": func(n int) (wire.Request, string) {
		return &wire.UpdateStream{Stream: wire.ID(0), Name: fmt.Sprint("s", n)}, fmt.Sprintf("s%d.t0", n)
	},
	"topic": func(n int) (wire.Request, string) {
		return &wire.UpdateTopic{Stream: wire.ID(0), Topic: wire.ID(0), Name: fmt.Sprint("t", n)}, fmt.Sprint("s0.t", n)
	},
	"option": func(n int) (wire.Request, string) {
		name := fmt.Sprint("s0.t", n)
		return &wire.UpdateTopic{Stream: wire.ID(0), Topic: wire.ID(0), Name: "t0", Options: opt(OptKafkaName, name)}, name
	},
}

func newRenameRig(t *testing.T, version uint16) (*rig, *client) {
	r, root := newRig(t, Config{})
	r.raise(version)
	root.must(&wire.CreateStream{Name: "s0"})
	root.must(&wire.CreateTopic{Stream: wire.ID(0), Name: "t0", PartitionsCount: 1})
	return r, root
}

func (r *rig) autoCreate(name string) Result {
	return r.server(OpAutoCreateKafkaTopic, &CreateKafkaTopic{Actor: r.actor(RootUser), Topic: KafkaTopic{Name: name}, Partitions: 1})
}

// checkFormerNames also checks a checkpoint and a backup.
func (r *rig) checkFormerNames(t *testing.T, current string, want ...string) {
	t.Helper()
	backup, err := ReadBackup(r.m.Catalog().Backup())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []*Catalog{r.m.Catalog(), r.checkRestorable().Catalog(), backup} {
		if got := c.FormerKafkaNames(c.KafkaTopic(current)); !slices.Equal(got, want) {
			t.Fatalf("%s has the former names %q, want %q", current, got, want)
		}
	}
	for _, name := range want {
		checkCode(t, r.autoCreate(name), wire.ErrTopicNameAlreadyExists)
	}
}

func TestFormerKafkaNames(t *testing.T) {
	for way, rename := range renameWays {
		t.Run(way, func(t *testing.T) {
			r, root := newRenameRig(t, Newest)
			var names []string
			for n := range 10 {
				q, name := rename(n)
				root.must(q)
				r.checkFormerNames(t, name, names[max(0, n-8):]...)
				names = append(names, name)
			}
			checkCode(t, r.autoCreate(names[0]), 0)

			undo, _ := rename(8)
			root.must(undo)
			r.checkFormerNames(t, names[8], slices.Concat(names[1:8], names[9:])...)

			// An explicit creation takes the name for good.
			checkCode(t, r.createKafkaTopic(r.actor(RootUser), names[9]), 0)
			taker := r.m.Catalog().KafkaTopic(names[9])
			root.must(&wire.DeleteTopic{Stream: wire.ID(taker.Stream), Topic: wire.ID(taker.ID)})
			r.checkFormerNames(t, names[8], names[1:8]...)

			root.must(&wire.DeleteStream{Stream: wire.ID(0)})
			for _, name := range names[1:] {
				checkCode(t, r.autoCreate(name), 0)
			}
		})
	}
}

func TestFormerNamePassesToAnotherTopic(t *testing.T) {
	r, root := newRenameRig(t, Newest)
	root.must(&wire.CreateTopic{Stream: wire.ID(0), Name: "x.t0", PartitionsCount: 1})
	root.must(&wire.UpdateStream{Stream: wire.ID(0), Name: "s0.x"}) // the first topic gets the name of the second
	r.checkFormerNames(t, "s0.x.t0", "s0.t0")
	r.checkFormerNames(t, "s0.x.x.t0")
	root.must(&wire.UpdateStream{Stream: wire.ID(0), Name: "s0"})
	r.checkFormerNames(t, "s0.t0")
	r.checkFormerNames(t, "s0.x.t0", "s0.x.x.t0")
}

func TestFormerNamesAreRestored(t *testing.T) {
	source, _ := newRenameRig(t, Newest)
	cat := source.m.Catalog()
	for _, term := range []uint32{0, 7} {
		op := &RestoreTopic{Stream: *cat.StreamByID(0), Topic: cat.KafkaTopic("s0.t0"), AfterTerm: term, FormerNames: []string{"a", "b"}}
		r, _ := newRig(t, Config{})
		r.raise(Newest)
		for range 2 {
			checkCode(t, r.do(&Command{Operation: OpRestoreTopic, Body: op.Append(nil)}), 0)
			r.checkFormerNames(t, "s0.t0", "a", "b")
		}
	}
}

func TestRenameKeepsDenies(t *testing.T) {
	const refused = command.ErrRenameLiftsRevocation
	for way, rename := range renameWays {
		for counterpart, want := range map[string]wire.ErrorCode{
			"deny ann read topic %s 10.0.0.0/24": 0,
			"deny ann read topic %s 10.0.0.0/8":  0,
			"deny * all topic %s...":             0,
			"deny ann read topic %s 10.0.0.0":    refused,
			"deny ann write topic %s":            refused,
			"deny bob read topic %s":             refused,
			"deny ann read topic %s-other":       refused,
			"allow ann read topic %s":            refused,
		} {
			t.Run(way+"/"+counterpart, func(t *testing.T) {
				r, root := newRenameRig(t, Newest)
				q, name := rename(1)
				r.addACLs("deny ann read topic s0.t0 10.0.0.0/24", "allow bob read topic s0.t0", "deny eve all topic s...")
				r.addACLs(fmt.Sprintf(counterpart, name))
				if checkCode(t, root.do(q), want); want == refused {
					r.checkFormerNames(t, "s0.t0")
				}
			})
		}
	}
}

func TestStreamRenameChecksEveryTopic(t *testing.T) {
	r, root := newRenameRig(t, Newest)
	root.must(&wire.CreateTopic{Stream: wire.ID(0), Name: "secret", PartitionsCount: 1})
	r.addACLs("allow ann read topic s0.t0", "deny * read topic s0.sec...", "deny ann read topic s1.secret")
	checkCode(t, root.do(&wire.UpdateStream{Stream: wire.ID(0), Name: "s1"}), command.ErrRenameLiftsRevocation)
}

func TestOlderRenamesKeepTheirResults(t *testing.T) {
	for _, rename := range renameWays {
		r, root := newRenameRig(t, v13GuardedRenames.Version()-1)
		r.addACLs("deny ann read topic s0.t0")
		q, name := rename(1)
		root.must(q)
		r.raise(Newest)
		r.checkFormerNames(t, name)
	}
}

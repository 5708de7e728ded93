package cli

import (
	"regexp"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/whippettest"
	"github.com/whippetmq/whippet/wire"
)

func TestLagOfAllGroups(t *testing.T) {
	t.Parallel()
	connect := whippettest.Start(t).ConnectionString()
	if got := mustRun(t, connect, "--json consumer lag"); got != "[]\n" {
		t.Errorf("without streams: %s", got)
	}
	mustRun(t, connect, "stream create a", "stream create b", "topic create a t 2", "topic create b 5 1", "topic create b idle 1",
		"consumer-group create a t billing", "consumer-group create b 5 mail", "message send a t 1 2 -p 0", "message send a t 3 -p 1",
		"message send b 5 1 2 3 4 5", "consumer-offset set audit b 5 0 3")
	const billing, mail, audit = "a|t|group|billing|0|3\n", "b|5|group|mail|0|5\n", "b|5|consumer|audit|0|1\n"
	lagTime := regexp.MustCompile(`(?m)\|[^|]*$`)
	for args, want := range map[string]string{"": mail + billing + audit, "b": mail + audit, "a t": billing, "b idle": ""} {
		got := mustRun(t, connect, "consumer lag -l list "+args)
		if strings.TrimSpace(lagTime.ReplaceAllString(got, "")) != strings.TrimSpace(want) {
			t.Errorf("lag %s:\n%swant\n%s", args, got, want)
		}
	}
	for args, want := range map[string]string{"nope": "stream nope not found", "a nope": "topic a/nope not found"} {
		if code, out := runLine(t.Context(), connect, "consumer lag "+args); code != exitError || !strings.Contains(out, want) {
			t.Errorf("lag %s: exit code %d\n%s", args, code, out)
		}
	}
}

func TestLagOfKafkaGroup(t *testing.T) {
	t.Parallel()
	connect := whippettest.Start(t).ConnectionString()
	mustRun(t, connect, "stream create a", "topic create a t 1", "message send a t 1 2 3")
	c, err := client.Connect(t.Context(), connect)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	offsets := []wire.RestoredOffset{{Kind: wire.ConsumerKafkaGroup, Name: "billing", Offset: 1}}
	if _, err := c.RestoreMessages(t.Context(), wire.RestoreMessages{Offsets: offsets}); err != nil {
		t.Fatal(err)
	}
	if got := mustRun(t, connect, "consumer lag -l list"); !strings.HasPrefix(got, "a|t|kafka-group|billing|0|2|") {
		t.Errorf("got %s", got)
	}
}

package cli

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
)

// commandsWith returns a function that runs a command with these variables and this input, and checks its exit code and output.
func commandsWith(t *testing.T, env map[string]string, stdin string) func(code int, want, command string, more ...string) {
	env["WHIPPET_HOME"], env["WHIPPET_KEYRING"] = t.TempDir(), "off"
	return func(code int, want, command string, more ...string) {
		t.Helper()
		var out strings.Builder
		got := Run(t.Context(), Process{
			Name: "whippet", Args: append(strings.Fields(command), more...), Stdin: strings.NewReader(stdin), Stdout: &out, Stderr: &out,
			Getenv: func(name string) string { return env[name] },
		})
		if got != code || !strings.Contains(out.String(), want) {
			t.Fatalf("%s: exit code %d, want %d and %q:\n%s", command, got, code, want, &out)
		}
	}
}

func TestImportKeepsTheTwoLoginsApart(t *testing.T) {
	t.Parallel()
	from := whippettest.Start(t)
	to := whippettest.Start(t, whippettest.WithConfig(func(c *server.Config) { c.Root.Password = "of-the-target" }))
	old := commandsWith(t, map[string]string{"WHIPPET_CONNECT": from.ConnectionString()}, "")
	old(exitOK, "", "stream create shop")
	old(exitOK, "", "topic create shop orders 1")
	old(exitOK, "", "message send shop orders hello")
	old(exitUsage, "both the source and the target", "import iggy", strings.Replace(from.ConnectionString(), "127.0.0.1", "localhost", 1))

	expect := commandsWith(t, map[string]string{"WHIPPET_CONNECT": "whippet://" + to.Addr()}, from.ConnectionString()+"\n")
	expect(exitError, "target: ", "import iggy", from.ConnectionString())
	const command = "--username iggy --password of-the-target import iggy"
	expect(exitUsage, "source: connection string", command, "iggy://"+from.Addr())
	expect(exitUsage, "TCP listener", command, "iggy+http://iggy:iggy@"+from.Addr())
	expect(exitError, "source: log in to", command, "iggy://iggy:wrong@"+from.Addr())
	expect(exitOK, `"copied_messages":1,`, command, "--json", "-")
	expect(exitError, "until its import is finished", "--username iggy --password of-the-target message send shop orders early")
}

func TestDumpOfEncryptedMessagesCanBeSent(t *testing.T) {
	t.Parallel()
	expect := commandsWith(t, map[string]string{"WHIPPET_CONNECT": whippettest.Start(t).ConnectionString()}, "")
	const withKey = "--encryption-key MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY= "
	dump := filepath.Join(t.TempDir(), "dump")
	expect(exitOK, "", "stream create shop")
	expect(exitOK, "", "topic create shop orders 2")
	expect(exitOK, "", withKey+"message send shop orders -p 0 -H colour=green hello")
	expect(exitOK, "", "message poll shop orders 0 --first --output-file", dump)
	expect(exitError, "header", withKey+"message send shop orders -p 1 --input-file", dump)
	expect(exitOK, "at offset 0", "message send shop orders -p 1 --input-file", dump)
	expect(exitOK, "green", withKey+"message poll shop orders 1 --first --show-headers")
}

func TestImportRefusesFlagsOfTheFinalPassWithoutIt(t *testing.T) {
	for _, flag := range []string{"--allow-deletion", "--ignore-members"} {
		expectOutput(t, "import iggy - "+flag, 2, "only with --final")
	}
}

package benchcmd

import "testing"

func TestCommandLineHidesSecrets(t *testing.T) {
	got := commandLine([]string{"-p", "pw", "--token=tok", "--connect", "iggy://a:b@c:1", "bench", "produce"})
	if got != "whippet -p ******** --token=******** --connect ******** bench produce" {
		t.Error(got)
	}
}

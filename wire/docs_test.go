package wire

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// docs describes the protocol for people. What its tables say of codes and layouts is compared with the code here.
const docs = "../docs/internals/protocol"

// rows gives the cells of all rows of the tables below a heading, up to the next one.
func rows(t *testing.T, file, heading string) [][]string {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(docs, file))
	if err != nil {
		t.Fatal(err)
	}
	_, text, found := strings.Cut(string(b), "\n"+heading+"\n")
	if !found {
		t.Fatalf("%s has no heading %q", file, heading)
	}
	text, _, _ = strings.Cut(text, "\n#")
	var out [][]string
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "|") {
			cells := strings.Split(strings.Trim(line, "|"), "|")
			for i := range cells {
				cells[i] = strings.TrimSpace(cells[i])
			}
			out = append(out, cells)
		}
	}
	if len(out) < 3 {
		t.Fatalf("%s: no table below %q", file, heading)
	}
	return out[2:]
}

func TestDocsOfCommands(t *testing.T) {
	needs := map[Auth]string{AuthNone: "", AuthSession: "session", AuthPermission: "permission"}
	logs := map[Replication]string{ReplicationNone: "", ReplicationMetadata: "metadata", ReplicationPartition: "partition",
		ReplicationSession: "session"}
	said := map[string][]string{}
	for _, cells := range rows(t, "commands.md", "## All commands") {
		said[cells[0]] = cells
	}
	for _, c := range Commands() {
		if c.Code.Extension() { // "make docs" generates their table
			continue
		}
		code, need := strconv.Itoa(int(c.Code)), needs[c.Auth]
		if c.Self {
			need += ", own"
		}
		want := []string{code, c.Name, strconv.Itoa(int(c.Operation)), need, logs[c.Replication]}
		if row := said[code]; row == nil {
			t.Errorf("%v is not in commands.md: | %s |", c.Code, strings.Join(want, " | "))
		} else if got := strings.Join(row[:5], " | "); got != strings.Join(want, " | ") {
			t.Errorf("commands.md has | %s |, the code | %s |", got, strings.Join(want, " | "))
		}
		delete(said, code)
	}
	for code := range said {
		t.Errorf("commands.md has a command %s that there is not", code)
	}
}

func TestDocsOfErrors(t *testing.T) {
	for _, cells := range rows(t, "errors.md", "## Error codes") {
		code, err := strconv.Atoi(cells[0])
		if err != nil || !ErrorCode(code).Known() || ErrorCode(code).Name() != cells[1] {
			t.Errorf("errors.md: code %s is not %s", cells[0], cells[1])
		}
	}
	classes := map[Class]string{}
	for _, cells := range rows(t, "errors.md", "## Error classes") {
		for c := ClassTerminal; c <= ClassApplied; c++ {
			if c.String() == cells[0] {
				classes[c] = cells[1]
			}
		}
	}
	codes := map[Class][]string{ClassTerminal: {"all others"}}
	for _, r := range errorTable {
		if r.class != ClassTerminal {
			codes[r.class] = append(codes[r.class], strconv.Itoa(int(r.code)))
		}
	}
	for c := ClassTerminal; c <= ClassApplied; c++ {
		if want := strings.Join(codes[c], ", "); classes[c] != want {
			t.Errorf("errors.md: %v are %q, want %q", c, classes[c], want)
		}
	}
	reasons := rows(t, "errors.md", "## Evictions")
	if len(reasons) != int(EvictMalformedLogin) {
		t.Errorf("errors.md has %d reasons", len(reasons))
	}
	for i, cells := range reasons {
		r := EvictionReason(i + 1)
		code := StatusOf(r.Err(CurrentVersion, MinVersion, CurrentVersion))
		if cells[0] != strconv.Itoa(i+1) || cells[1] != r.String() || cells[2] != strconv.Itoa(int(code)) {
			t.Errorf("errors.md: reason %v, want %d, %v, %d", cells[:3], i+1, r, code)
		}
	}
}

// TestDocsOfLayouts checks that the fields of a layout follow each other, and that they stand where the code has them.
func TestDocsOfLayouts(t *testing.T) {
	for _, c := range []struct {
		file, heading string
		from, to      int
		fields        map[string]int
	}{
		{"frames.md", "## Common header fields", 0, 128, map[string]int{
			"cluster": offCluster, "size": offSize, "view": offView, "command": offKind, "replica": offReplica, "reserved": offReservedFrame,
		}},
		{"frames.md", "### Request", 128, HeaderSize, map[string]int{
			"client": offReqClient, "request_checksum": offReqChecksum, "timestamp": offReqTimestamp, "request": offReqRequest,
			"operation": offReqOperation, "session": offReqSession, "user": offReqUser, "code": offReqCode,
		}},
		{"frames.md", "### Reply", 128, HeaderSize, map[string]int{
			"request_checksum": offRepChecksum, "client": offRepClient, "op": offRepOp, "commit": offRepCommit, "timestamp": offRepTimestamp,
			"request": offRepRequest, "operation": offRepOperation, "status": offRepStatus,
		}},
		{"frames.md", "### Eviction", 128, HeaderSize, map[string]int{
			"client": offEvClient, "newest version": offEvMax, "oldest version": offEvMin, "reserved": offEvReserved, "reason": offEvReason,
		}},
		{"messages.md", "## Batches", 0, BatchHeaderSize, map[string]int{
			"partition": offBatchPartition, "base offset": offBatchOffset, "base timestamp": offBatchTime, "length": offBatchLength,
			"checksum": offBatchChecksum, "count": offBatchCount, "reserved": BatchReservedOffset,
		}},
	} {
		at := c.from
		for _, cells := range rows(t, c.file, c.heading) {
			offset, err1 := strconv.Atoi(cells[0])
			size, err2 := strconv.Atoi(cells[1])
			if err1 != nil || err2 != nil {
				break // the next table
			}
			if offset != at {
				t.Errorf("%s, %s: %s is at %d, the field before ends at %d", c.file, c.heading, cells[2], offset, at)
			}
			at = offset + size
			if want, known := c.fields[cells[2]]; known && want != offset {
				t.Errorf("%s, %s: %s is at %d, in the code at %d", c.file, c.heading, cells[2], offset, want)
			}
			delete(c.fields, cells[2])
		}
		if at != c.to || len(c.fields) > 0 {
			t.Errorf("%s, %s ends at %d and lacks %v", c.file, c.heading, at, c.fields)
		}
	}
}

// TestDocsOfVectors checks that the vectors that the pages name are there.
func TestDocsOfVectors(t *testing.T) {
	b, err := os.ReadFile(filepath.Join(docs, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	text := string(b)
	_, examples, _ := strings.Cut(text, "The test vectors include these frames:")
	examples, _, _ = strings.Cut(examples, "\n\n")
	names := regexp.MustCompile("`([a-z_]+)`").FindAllStringSubmatch(examples, -1)
	if len(names) < 5 {
		t.Errorf("%d examples found", len(names))
	}
	for _, m := range names {
		vectorBytes(t, "frames.json", m[1])
	}
	files, err := filepath.Glob(filepath.Join(vectors, "*.json"))
	if err != nil || len(files) < 6 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	for _, f := range files {
		if name := "`" + filepath.Base(f) + "`"; !strings.Contains(text, name) {
			t.Errorf("README.md does not tell what %s has", name)
		}
	}
}

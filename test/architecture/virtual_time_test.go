package architecture

import (
	"bytes"
	"path"
	"strings"
	"testing"
)

// A test that calls synctest itself would also run under the race detector, where Go's runtime can crash.
func TestVirtualTimeHasOneEntrance(t *testing.T) {
	call := []byte("synctest" + ".Test(")
	for _, file := range files(t, ".go") {
		if dir := path.Dir(file); dir == "internal/testkit/virtualtime" || dir == "test/compare" { // a module that never runs under -race
			continue
		}
		src := read(t, file)
		if strings.HasPrefix(file, "examples/") && bytes.HasPrefix(src, []byte("//go:build synctests && !race\n")) {
			continue // examples use only public packages
		}
		if bytes.Contains(src, call) {
			t.Errorf("%s: call virtualtime.Test instead", file)
		}
	}
}

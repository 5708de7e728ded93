package architecture

import (
	"strings"
	"testing"
)

// The broker reaches replicas and peer links only through packages store and route.
func TestBrokerDoesNotImportReplica(t *testing.T) {
	for _, p := range packages(t) {
		for _, imported := range p.Imports {
			if p.ImportPath == module+"internal/broker" && strings.HasPrefix(imported, module+"internal/replica") {
				t.Errorf("%s imports %s: add an operation to internal/store instead", p.ImportPath, imported)
			}
		}
	}
}

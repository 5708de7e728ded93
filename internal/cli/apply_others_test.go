package cli

import (
	"encoding/json"
	"slices"
	"testing"
)

func TestUnlistedFieldHasOnlyConfigsAndACLs(t *testing.T) {
	onAdviceRig(t, 1, func(t *testing.T, r adviceRig) {
		r.must("topic create t", "queue create t q")
		output := r.expect("apply - --json", "[topics.t]", exitOK)
		var document struct {
			Unlisted []string `json:"unlisted"`
			Others   []string `json:"unlisted_others"`
		}
		r.check(json.Unmarshal([]byte(output), &document))
		if len(document.Unlisted) > 0 || !slices.Equal(document.Others, []string{"queue q on kafka/t"}) {
			t.Error(output)
		}
	})
}

package fleet

import (
	"context"
	"slices"
	"time"

	"github.com/whippetmq/whippet/client"
	"github.com/whippetmq/whippet/internal/protocol/apijson"
	"github.com/whippetmq/whippet/wire"
)

// CaseOf returns the first case of a kind, or zero.
func CaseOf(h apijson.ClusterHealth, kind string) apijson.Affected {
	if i := slices.IndexFunc(h.Diagnosis, func(d apijson.Diagnosis) bool { return d.Kind == kind }); i >= 0 {
		return h.Diagnosis[i].Affected[0]
	}
	return apijson.Affected{}
}

// ExpectDiagnosis waits for as long as a rule needs, and then expects exactly these kinds from every node.
func (f *Fleet) ExpectDiagnosis(after time.Duration, kinds ...string) (h apijson.ClusterHealth) {
	f.T.Helper()
	time.Sleep(after)
	for i := range f.Running {
		h = f.VerdictOn(i)
		if !slices.EqualFunc(h.Diagnosis, kinds, func(d apijson.Diagnosis, kind string) bool { return d.Kind == kind }) {
			f.T.Fatalf("n%d: want %v, got %+v", i, kinds, h.Diagnosis)
		}
		if h.Healthy != (len(kinds) == 0 || h.Diagnosis[0].Severity == "warning") {
			f.T.Fatalf("n%d: the verdict contradicts the diagnosis: %+v", i, h)
		}
	}
	return h
}

func (f *Fleet) VerdictOn(i int) (v apijson.ClusterHealth) {
	f.With(i, func(ctx context.Context, c *client.Client) error {
		info, err := c.ClusterInfo(ctx, wire.GetClusterInfo{Health: true})
		if err == nil {
			v = apijson.ClusterHealthOf(info)
		}
		return err
	})
	return v
}

package simulation

import (
	"runtime/debug"
	"slices"
	"strings"
)

// replayable says whether this binary has the deterministic runtime.
var replayable = hasBuildTag("replay")

func hasBuildTag(tag string) bool {
	build, _ := debug.ReadBuildInfo()
	return slices.ContainsFunc(build.Settings, func(s debug.BuildSetting) bool {
		return s.Key == "-tags" && slices.Contains(strings.Split(s.Value, ","), tag)
	})
}

// needsReplay reports whether the plan has anything that the ordinary runtime leaves out.
func (p Plan) needsReplay() bool {
	return p.Network.TLS || p.Network.Rate > 0 ||
		slices.ContainsFunc(p.allSteps(), func(s Step) bool { return findRow(s.Row).replayOnly })
}

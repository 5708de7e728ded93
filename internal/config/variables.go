package config

import (
	"slices"
	"strings"
)

// nodeVariables are the variables that a node reads and that are not keys.
var nodeVariables = []string{
	"IGGY_CONFIG_PATH", defaultsVariable, "IGGY_ENV_PATH", "IGGY_ROOT_USERNAME", "IGGY_ROOT_PASSWORD", "IGGY_DISPLAY_CONFIG",
}

// Variables lists the environment variables that configure a node, sorted. <N> stands for an index in an array of tables.
func Variables() []string {
	names := slices.Clone(nodeVariables)
	for _, k := range table() {
		names = append(names, envName(k.path))
	}
	for path, fields := range tables {
		for _, field := range fields {
			if _, _, nested := nestedField(field); nested {
				field = strings.Replace(field, ".", ".<N>.", 1)
			}
			names = append(names, envName(path+".<N>."+field))
		}
	}
	slices.Sort(names)
	return names
}

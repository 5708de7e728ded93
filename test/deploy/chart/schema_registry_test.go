package chart

import (
	"slices"
	"testing"

	core "k8s.io/api/core/v1"
)

func registryValues(enabled any) map[string]any {
	return map[string]any{"schemaRegistry": map[string]any{"enabled": enabled}}
}

func TestSchemaRegistryIsOptional(t *testing.T) {
	for _, c := range []struct {
		values map[string]any
		want   bool
	}{{nil, false}, {map[string]any{"schemaRegistry": nil}, false}, {registryValues(false), false}, {registryValues(true), true}} {
		m := render(t, c.values)
		node := m.nodes.Spec.Template.Spec.Containers[0]
		listens := slices.Contains(node.Env, core.EnvVar{Name: "IGGY_SCHEMA_REGISTRY_ADDRESS", Value: "0.0.0.0:8081"})
		named := slices.Contains(node.Ports, core.ContainerPort{Name: "schema-registry", ContainerPort: 8081})
		served := slices.ContainsFunc(m.services[0].Spec.Ports, func(p core.ServicePort) bool {
			return p.Port == 8081 && p.TargetPort.StrVal == "schema-registry"
		})
		if listens != c.want || named != c.want || served != c.want {
			t.Errorf("%v: variable %v, container port %v, service port %v", c.values, listens, named, served)
		}
	}
	if _, err := renderFiles(dir, "whippet", registryValues("false"), manifests{}); err == nil {
		t.Error(`the string "false" is accepted, which a template takes for true`)
	}
}

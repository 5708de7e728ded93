package serde

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/whippetmq/whippet/internal/cli/connect"
	"github.com/whippetmq/whippet/internal/cli/core"
)

func TestRegistryCredentialsOfAContextStayWithItsURL(t *testing.T) {
	for _, c := range []struct {
		name, variable string
		given          connect.Names
		url, password  string
	}{
		{"context", "", nil, "https://flag", "secret"},
		{"flag", "https://variable", connect.Names{"schema-registry-url": true}, "https://flag", ""},
		{"variable", "https://variable", nil, "https://variable", ""},
		{"variable and flag", "https://variable", connect.Names{"schema-registry-password": true}, "https://variable", "secret"},
	} {
		inv := &core.Invocation{Given: c.given, Globals: &core.Globals{Registry: core.RegistryFlags{URL: "https://flag", Password: "secret"}}}
		inv.Getenv = func(name string) string { return map[string]string{"IGGY_SCHEMA_REGISTRY_URL": c.variable}[name] }
		if got := RegistryConfig(inv); got.URL != c.url || got.Password != c.password {
			t.Errorf("%s: %+v", c.name, got)
		}
	}
}

func TestRegistryOfClientProperties(t *testing.T) {
	const file = "sasl.username=s\nsasl.password=sasl\nschema.registry.url=https://file\n"
	const userInfo = "basic.auth.user.info=u:a:b"
	inFlag := connect.Names{"command-config": true}
	for _, c := range []struct {
		more, variable, context string
		given                   connect.Names
		want                    string
	}{
		{"", "https://variable", "https://context", inFlag, "https://file :"},
		{userInfo, "https://variable", "", inFlag, "https://file u:a:b"},
		{"schema.registry." + userInfo, "", "", nil, "https://file u:a:b"},
		{"basic.auth.credentials.source=sasl_inherit", "", "", inFlag, "https://file s:sasl"},
		{userInfo, "https://variable", "", nil, "https://variable :"},
		{userInfo, "", "https://context", nil, "https://context :of-context"},
		{userInfo, "", "https://flag", connect.Names{"command-config": true, "schema-registry-url": true}, "https://flag :"},
	} {
		name := filepath.Join(t.TempDir(), "client.properties")
		if err := os.WriteFile(name, []byte(file+c.more), 0o600); err != nil {
			t.Fatal(err)
		}
		properties, err := connect.ReadProperties(name)
		inv := &core.Invocation{Given: c.given, Input: connect.Input{File: properties}}
		inv.Globals = &core.Globals{Registry: core.RegistryFlags{URL: c.context, Password: "of-context"}}
		inv.Getenv = func(name string) string { return map[string]string{"IGGY_SCHEMA_REGISTRY_URL": c.variable}[name] }
		if got := RegistryConfig(inv); err != nil || got.URL+" "+got.Username+":"+got.Password != c.want {
			t.Errorf("%+v: %+v, %v", c, got, err)
		}
	}
}

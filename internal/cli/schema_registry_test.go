package cli

import (
	"testing"

	"github.com/whippetmq/whippet/internal/cli/connect"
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
		inv := &invocation{given: c.given, globals: &Globals{Registry: registryFlags{URL: "https://flag", Password: "secret"}}}
		inv.Getenv = func(name string) string { return map[string]string{"IGGY_SCHEMA_REGISTRY_URL": c.variable}[name] }
		if got := inv.registryConfig(); got.URL != c.url || got.Password != c.password {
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
		properties, err := connect.ReadProperties(savedProperties(t, file+c.more))
		inv := &invocation{given: c.given, input: connect.Input{File: properties}}
		inv.globals = &Globals{Registry: registryFlags{URL: c.context, Password: "of-context"}}
		inv.Getenv = func(name string) string { return map[string]string{"IGGY_SCHEMA_REGISTRY_URL": c.variable}[name] }
		if got := inv.registryConfig(); err != nil || got.URL+" "+got.Username+":"+got.Password != c.want {
			t.Errorf("%+v: %+v, %v", c, got, err)
		}
	}
}

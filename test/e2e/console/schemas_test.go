package console

import (
	"fmt"
	"testing"

	"github.com/whippetmq/whippet/internal/clients/registryclient"
	"github.com/whippetmq/whippet/internal/config"
	"github.com/whippetmq/whippet/server"
	"github.com/whippetmq/whippet/whippettest"
)

func TestSchemaVersions(t *testing.T) {
	t.Parallel()
	b := launch(t)
	node := whippettest.Start(t, whippettest.WithSchemaRegistry(), whippettest.WithConfig(func(c *server.Config) { c.HTTP.WebUI = true }))
	p := b.open(t, node.URL()+"/ui", 1280, 900)
	registry, err := registryclient.New(config.SchemaRegistry{URL: node.SchemaRegistryURL(), Timeout: patience})
	p.check(err)
	defer registry.Close()
	var unchanged string
	for i := range 8 {
		unchanged += fmt.Sprintf(`,{"name":"line%d","type":"string"}`, i)
	}
	for _, fields := range []string{
		`{"name":"total","type":"int"}` + unchanged,
		`{"name":"total","type":"long"}` + unchanged,
		`{"name":"total","type":"long"}` + unchanged + `,{"name":"note","type":"string","default":"<b>The customer has left no note.</b>"}`,
	} {
		schema := `{"type":"record","name":"Order","fields":[` + fields + `]}`
		p.check(registry.Register(t.Context(), &registryclient.Version{Subject: "orders-value", Type: "AVRO", Schema: schema}))
	}
	p.logIn(whippettest.Username, whippettest.Password)
	p.click("Schemas")
	p.click("orders-value")
	p.says(`"note"`)
	p.shots("subject")

	p.choose("Compare with", "Compare with version 1")
	p.says("Changes from version 1 to version 3")
	p.says("unchanged lines")
	p.wait(`[...document.querySelectorAll('ins')].at(-1).textContent.includes('<b>The customer')`)
	p.shots("schema difference")

	p.choose("Version", "Version 2")
	p.says("Changes from version 1 to version 2")
	p.wait(`[...document.querySelectorAll('del, ins')].map((e) => e.textContent).join('').replaceAll(' ', '')
		=== '-"type":"int"+"type":"long"'`)
	p.choose("Compare with", "Compare with version 3")
	p.says("Changes from version 2 to version 3")
	p.choose("Compare with", "Do not compare")
	p.wait(`!document.querySelector('.difference') && document.querySelector('.schema').textContent.includes('"long"')`)

	// Each difference must contain both texts, also beyond the size up to which it is minimal.
	var exact bool
	p.check(p.eval(`import(document.querySelector('link[href$="difference.js"]').href).then(({ compareLines }) => {
		const texts = ['', 'a', 'aa', 'aba', 'bab', 'abcabba', 'cbabac', 'xy'.repeat(3000), 'yx'.repeat(3000)];
		const side = (runs, other) => runs.filter(({ mark }) => mark !== other).flatMap(({ lines }) => lines).join('');
		return texts.every((a) => texts.every((b) => {
			const runs = compareLines([...a], [...b]);
			return side(runs, '+') === a && side(runs, '-') === b;
		}));
	})`, &exact))
	if !exact {
		t.Error("a difference loses or adds lines")
	}
	p.sound()
}

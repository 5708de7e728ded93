package config

import (
	"os"
	"regexp"
	"testing"
)

// The Helm chart moves the settings that are secrets out of its pods, and has to know them for that.
func TestChartKnowsTheSecretSettings(t *testing.T) {
	template, err := os.ReadFile("../../deploy/helm/whippet/templates/_env.tpl")
	if err != nil {
		t.Fatal(err)
	}
	found := regexp.MustCompile(`\$secret := "(\^IGGY_.*)"`).FindSubmatch(template)
	if found == nil {
		t.Fatal("the template has no pattern of secret variables")
	}
	secret := regexp.MustCompile(string(found[1]))
	for _, k := range table() {
		for _, path := range append([]string{k.path}, k.old...) {
			if secret.MatchString(envName(path)) != k.secret {
				t.Errorf("%s: whether it is a secret is %t here, but not in the chart", path, k.secret)
			}
		}
	}
}

package config

import (
	"strings"
	"testing"
)

func TestOtherIssuerMustNotDropTheGroups(t *testing.T) {
	const claim = "groups_claim = 'groups'\n"
	const refusal = "entry 0 has the same issuer, username_claim and username_prefix"
	later := peopleIssuer + "username_claim = 'sub'\n" + claim
	earlier := strings.Replace(peopleIssuer, "'whippet'", "'services'", 1) + "username_claim = 'sub'\n"
	for _, c := range [][2]string{
		{earlier + later, refusal},
		{strings.Replace(earlier, "id.example", "ID.example", 1) + later, refusal},
		{later + earlier, "entry 1 has the same issuer"},
		{earlier + claim + later, ""},
		{earlier + "username_prefix = 'service:'\n" + later, ""},
		{strings.Replace(earlier, "id.example", "other.example", 1) + later, "has another issuer"},
		{earlier + strings.TrimSuffix(later, claim), ""},
	} {
		_, _, err := load(t, c[0])
		if (err == nil) != (c[1] == "") || err != nil && !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%s\ngot %v, want %q", c[0], err, c[1])
		}
	}
}

func TestEarlierEntryMustNotHideTheGroups(t *testing.T) {
	const refusal = "entry 0 has the same issuer and audience"
	const people = peopleIssuer + "username_claim = 'name'\nusername_prefix = 'sso-'\ngroups_claim = 'groups'\n"
	const services = peopleIssuer + "username_claim = 'sub'\nusername_prefix = 'svc-'\n"
	for _, c := range [][2]string{
		{services + people, refusal},
		{peopleIssuer + "user_id = 1\n" + people, refusal},
		{services + "groups_claim = 'roles'\n" + people, refusal},
		{services + "audience_claim = 'aud'\n" + people, refusal},
		{strings.Replace(services, "id.example", "ID.example", 1) + people, refusal},
		{strings.Replace(services, "/keys", "/certs", 1) + people, refusal},
		{strings.Replace(people, "/keys", "/old-keys", 1) + people, ""},
		{strings.Replace(services, "'whippet'", "'services'", 1) + people, ""},
		{people + services, ""},
		{services + services, ""},
	} {
		_, _, err := load(t, c[0])
		if (err == nil) != (c[1] == "") || err != nil && !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%s\ngot %v, want %q", c[0], err, c[1])
		}
	}
}

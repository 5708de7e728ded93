package model

import "testing"

func TestVerdictsOnACLs(t *testing.T) {
	served, denied, deniedIggy := TenantRequest{}, TenantRequest{Kafka: true, Denied: true}, TenantRequest{Denied: true}
	var s *script
	var tenant *Tenant
	change := func(allows bool) { s.ACLsAcknowledged(tenant, s.ChangeACLs(tenant, allows)) }
	revoke := func(appliedOn string) { change(true); change(false); s.ACLsApplied(tenant, appliedOn, 2) }
	nothing := func() {}
	for _, tt := range []struct {
		name           string
		before, during func()
		request        TenantRequest
		want           Invariant
	}{
		{"served without ACLs", nothing, nothing, served, Revocation},
		{"denied without ACLs", nothing, nothing, denied, ""},
		{"served after the node applied a deny", func() { revoke("a") }, nothing, served, Revocation},
		{"served by a lagging node", func() { revoke("b") }, nothing, served, ""},
		{"begun before the deny", nothing, func() { revoke("a") }, served, ""},
		{"allowed again meanwhile", func() { revoke("a") }, func() { s.ChangeACLs(tenant, true) }, served, ""},
		{"denied after an allow", func() { change(true) }, nothing, denied, NoFalseDenial},
		{"Iggy client denied by a lagging node", func() { change(true) }, nothing, deniedIggy, ""},
		{"allow of unknown outcome", func() { s.ChangeACLs(tenant, true) }, nothing, denied, ""},
		{"begun before the allow", nothing, func() { change(true) }, denied, ""},
		{"deny of unknown outcome", func() { change(true); s.ChangeACLs(tenant, false) }, nothing, denied, ""},
		{"metadata lost", func() { change(true); s.Damage("a", Lost, Metadata); s.Damage("b", Lost, Metadata) }, nothing, denied, ""},
	} {
		s = newScript(KeepAll)
		tenant = s.AddTenant("tenant")
		tt.before()
		tt.request.Node, tt.request.Span.From = "a", s.now()
		tt.during()
		tt.request.Span.To = s.now()
		s.Request(tenant, tt.request)
		if v := s.Check(); v == nil && tt.want != "" || v != nil && v.Invariant != tt.want {
			t.Errorf("%s: got %v, want %q", tt.name, v, tt.want)
		}
	}
}

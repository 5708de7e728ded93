package model

import "slices"

// Tenant is a user without permissions, whose access depends on ACLs alone. It is denied until its first change. Its changes do not
// overlap, and one that had to be repeated is its last, because the failed attempt may still take effect.
type Tenant struct {
	Name string

	versions []aclVersion // the first is the state without ACLs
	applied  []appliedACLs
	requests []TenantRequest
}

type aclVersion struct {
	allows bool
	span   Span // from the start of the change until its acknowledgement
}

// appliedACLs is evidence that a node had applied a version by some time.
type appliedACLs struct {
	node    string
	version int
	by      Time
}

// TenantRequest is a request that a node has either served or denied.
type TenantRequest struct {
	What, Node    string
	Span          Span
	Kafka, Denied bool
}

// AddTenant records that a tenant is about to be created.
func (h *History) AddTenant(name string) *Tenant {
	h.mu.Lock()
	defer h.mu.Unlock()
	t := &Tenant{Name: name, versions: []aclVersion{{span: Span{h.now(), h.now()}}}}
	h.tenants = append(h.tenants, t)
	return t
}

// ChangeACLs records the start of a change after which the tenant is allowed or denied, and returns its version.
func (h *History) ChangeACLs(t *Tenant, allows bool) (version int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t.versions = append(t.versions, aclVersion{allows, Span{h.now(), forever}})
	return len(t.versions) - 1
}

// ACLsAcknowledged records that the cluster has acknowledged a change.
func (h *History) ACLsAcknowledged(t *Tenant, version int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t.versions[version].span.To = h.now()
}

// ACLsApplied records that a node has listed the ACLs of a version.
func (h *History) ACLsApplied(t *Tenant, node string, version int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t.applied = append(t.applied, appliedACLs{node, version, h.now()})
}

// Request records the answer to a request of a tenant.
func (h *History) Request(t *Tenant, r TenantRequest) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t.requests = append(t.requests, r)
}

// checkTenant checks that a version of the ACLs explains each answer. A node may serve a request by any version from the newest that it
// has applied. Kafka's clients take a denial as final, so that needs a version from the newest acknowledged one.
func (c *checker) checkTenant(t *Tenant) {
	for _, r := range t.requests {
		switch {
		case c.excused(Metadata, forever, Span{t.versions[0].span.From, r.Span.To}):
		case !r.Denied:
			if oldest := t.appliedBefore(r.Node, r.Span.From); !t.explains(oldest, r) {
				c.report(Revocation, r.Span.To, "%s served %s of %s, begun at %v, although it had applied version %d of its ACLs, which denies it",
					r.Node, r.What, t.Name, r.Span.From, oldest)
			}
		case r.Kafka:
			if oldest := t.acknowledgedBefore(r.Span.From); !t.explains(oldest, r) {
				c.report(NoFalseDenial, r.Span.To, "%s denied %s of %s, begun at %v, which ACLs have allowed since %v",
					r.Node, r.What, t.Name, r.Span.From, t.versions[oldest].span.To)
			}
		}
	}
}

func (t *Tenant) explains(oldest int, r TenantRequest) bool {
	return slices.ContainsFunc(t.versions[oldest:], func(v aclVersion) bool { return v.allows != r.Denied && v.span.From <= r.Span.To })
}

func (t *Tenant) appliedBefore(node string, at Time) (version int) {
	for _, a := range t.applied {
		if a.node == node && a.by < at {
			version = max(version, a.version)
		}
	}
	return version
}

func (t *Tenant) acknowledgedBefore(at Time) (version int) {
	for i, v := range t.versions {
		if v.span.To < at {
			version = i
		}
	}
	return version
}

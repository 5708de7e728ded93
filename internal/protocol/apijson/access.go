package apijson

import "github.com/whippetmq/whippet/wire"

// ACL is the JSON form of [wire.ACL].
type ACL struct {
	ResourceType string `json:"resource_type"`
	PatternType  string `json:"pattern_type"`
	Name         string `json:"name"`
	Principal    string `json:"principal"`
	Host         string `json:"host"`
	Operation    string `json:"operation"`
	Permission   string `json:"permission"`
}

// ACLsOf returns the JSON form of ACLs.
func ACLsOf(list []wire.ACL) []ACL { return each(list, func(a *wire.ACL) ACL { return ACL(*a) }) }

// Page is the position of a page of ACLs or quotas.
type Page struct {
	Total uint32  `json:"total"`
	Next  *string `json:"next"`
}

func pageOf(total uint32, next string) Page { return Page{total, unless(next, "")} }

// ACLList is a page of ACLs.
type ACLList struct {
	Page
	ACLs []ACL `json:"acls"`
}

// ACLListOf returns the JSON form of a reply.
func ACLListOf(l *wire.ACLs) ACLList { return ACLList{pageOf(l.Total, l.Next), ACLsOf(l.ACLs)} }

// AccessDecision says whether a user may perform an operation, and why.
type AccessDecision struct {
	Allowed bool     `json:"allowed"`
	Reason  string   `json:"reason"`
	Notes   []string `json:"notes"`
	ACL     *ACL     `json:"acl"`
}

// AccessDecisionOf returns the JSON form of a reply.
func AccessDecisionOf(d *wire.AccessDecision) AccessDecision {
	return AccessDecision{d.Allowed, d.Reason, append([]string{}, d.Notes...), (*ACL)(d.ACL)}
}

// QuotaPart has either a name, which may be empty for a client id, or is the default.
type QuotaPart struct {
	Type    string  `json:"type"`
	Name    *string `json:"name,omitempty"`
	Default bool    `json:"default,omitempty"`
}

// Quota is the limits of one entity.
type Quota struct {
	Entity []QuotaPart        `json:"entity"`
	Values map[string]float64 `json:"values"`
}

// QuotasOf returns the JSON form of quotas.
func QuotasOf(list []wire.Quota) []Quota {
	return each(list, func(q *wire.Quota) Quota {
		values := map[string]float64{}
		for _, v := range q.Values {
			values[v.Key] = v.Value
		}
		return Quota{each(q.Entity, quotaPartOf), values}
	})
}

func quotaPartOf(p *wire.QuotaPart) QuotaPart {
	if p.Default {
		return QuotaPart{Type: p.Type, Default: true}
	}
	return QuotaPart{Type: p.Type, Name: &p.Name}
}

// QuotaList is a page of quotas.
type QuotaList struct {
	Page
	Quotas []Quota `json:"quotas"`
}

// QuotaListOf returns the JSON form of a reply.
func QuotaListOf(l *wire.Quotas) QuotaList {
	return QuotaList{pageOf(l.Total, l.Next), QuotasOf(l.Quotas)}
}

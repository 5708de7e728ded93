package apply

import (
	"strconv"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/internal/auth/quota"
	"github.com/whippetmq/whippet/internal/state/metadata"
	"github.com/whippetmq/whippet/wire"
)

const firstACLWarning = "this adds the cluster's first ACL, which tightens some checks for users who have only permissions " +
	"(see docs/operations/secure.md)"

// planUsers leaves an existing user alone: setting even the same password again would end the renewal of its console logins.
func (p *planner) planUsers(users []User) {
	ids := map[string]uint32{}
	for _, u := range p.state.Users {
		ids[u.Username] = u.ID
	}
	for _, u := range users {
		switch id, exists := ids[u.Name]; {
		case exists && id == metadata.RootUser:
			p.conflictf("user %s is root, to whom no ACL or quota applies: remove it from the file", u.Name)
		case !exists && u.Password != PasswordSource{}:
			p.add(Step{Action: CreateUser, Name: u.Name, Password: u.Password})
		}
	}
}

// planACLs adds the denies first, so that no allow takes effect without the deny that restricts it.
func (p *planner) planACLs(users []User) {
	existing := map[wire.ACL]bool{}
	for _, a := range p.state.ACLs {
		existing[a] = true
	}
	missing := map[string][]wire.ACL{} // by permission
	for _, u := range users {
		for _, a := range u.ACLs {
			if !existing[a] {
				missing[a.Permission] = append(missing[a.Permission], a)
			}
		}
	}
	for _, permission := range []acl.Permission{acl.Deny, acl.Allow} {
		if list := missing[permission.String()]; len(list) > 0 {
			p.add(Step{Action: AddACLs, ACLs: list})
		}
	}
	if len(existing) == 0 && len(missing) > 0 {
		p.Warnings = append(p.Warnings, firstACLWarning)
	}
}

// planUnlistedACLs never prunes a deny, which would widen access, nor an ACL of *, on which users outside the file may depend.
func (p *planner) planUnlistedACLs(users []User, prune bool) {
	principals, listed := map[string]bool{}, map[wire.ACL]bool{}
	for _, u := range users {
		principals[u.principal()] = true
		for _, a := range u.ACLs {
			listed[a] = true
		}
	}
	var pruned []wire.ACL
	for _, a := range p.state.ACLs {
		switch {
		case listed[a] || !principals[a.Principal]:
		case prune && a.Permission == acl.Allow.String() && a.Principal != acl.UserPrefix+acl.Wildcard:
			pruned = append(pruned, a)
		default:
			p.Unlisted = append(p.Unlisted, "ACL: "+describeACL(a))
		}
	}
	if len(pruned) > 0 {
		p.add(Step{Action: RemoveACLs, ACLs: pruned})
	}
}

func (p *planner) planQuotas(users []User) {
	current := map[string]map[string]string{} // by user and key
	for _, q := range p.state.Quotas {
		if len(q.Entity) != 1 || q.Entity[0].Type != quota.TypeUser || q.Entity[0].Default {
			continue
		}
		values := map[string]string{}
		for _, v := range q.Values {
			values[v.Key] = formatQuota(v.Value)
		}
		current[q.Entity[0].Name] = values
	}
	for _, u := range users {
		wanted := map[string]string{}
		for _, c := range u.Quotas {
			wanted[c.Key.String()] = formatQuota(c.Value)
		}
		step := update(SetQuotas, u.Name, wanted, current[u.Name])
		for _, c := range u.Quotas {
			if step.Set[c.Key.String()] != "" {
				step.Quotas = append(step.Quotas, c)
			}
		}
		if len(step.Quotas) > 0 {
			p.add(step)
		}
	}
}

func formatQuota(value float64) string { return strconv.FormatFloat(value, 'f', -1, 64) }

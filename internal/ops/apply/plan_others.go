package apply

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/whippetmq/whippet/internal/auth/acl"
	"github.com/whippetmq/whippet/wire"
)

// A line that is removed from a file leaves its object in the cluster. The plan names those that still consume or have access.

type topicID struct{ stream, topic uint32 }

// UnlistedQueues returns the subscriptions that the file lacks, of its queues and on its topics.
func UnlistedQueues(f *File, state *State) (unlisted []wire.QueueStatus) {
	topics := map[topicID]bool{}
	for _, t := range state.Topics {
		topics[topicID{t.StreamID, t.TopicID}] = true
	}
	listed := map[string]map[topicID]bool{} // by queue
	for _, q := range f.Queues {
		listed[q.Name] = map[topicID]bool{}
		for _, name := range q.Topics {
			t := state.Topics[name]
			if t != nil {
				listed[q.Name][topicID{t.StreamID, t.TopicID}] = true
			}
		}
	}
	for _, s := range state.Queues {
		id := topicID{s.StreamID, s.TopicID}
		if !listed[s.Name][id] && (topics[id] || listed[s.Name] != nil) {
			unlisted = append(unlisted, s)
		}
	}
	return unlisted
}

func (p *planner) noteOtherQueues(f *File) {
	for _, s := range UnlistedQueues(f, p.state) {
		p.Others = append(p.Others, fmt.Sprintf("queue %s on %s/%s", s.Name, s.Stream, s.Topic))
	}
}

// noteOtherUsers names the principals that have ACLs, but no entry. Pruning spares them, since they may belong to another file.
func (p *planner) noteOtherUsers(users []User) {
	counts := map[string]int{}
	for _, a := range p.state.ACLs {
		counts[a.Principal]++
	}
	for _, u := range users {
		delete(counts, u.principal())
	}
	for _, principal := range slices.Sorted(maps.Keys(counts)) {
		acls := "1 ACL"
		if counts[principal] > 1 {
			acls = fmt.Sprint(counts[principal], " ACLs")
		}
		label := "user " + strings.TrimPrefix(principal, acl.UserPrefix)
		if strings.HasPrefix(principal, acl.GroupPrefix) {
			label = "group " + strings.TrimPrefix(principal, acl.GroupPrefix)
		}
		p.Others = append(p.Others, label+": "+acls)
	}
}

// noteUserState names what the file's users have besides their ACLs and listed quotas.
func (p *planner) noteUserState(users []User) {
	existing := map[string]wire.User{}
	for _, u := range p.state.Users {
		existing[u.Username] = u
	}
	quotas := p.currentQuotas()
	for _, u := range users {
		for _, c := range u.Quotas {
			delete(quotas[u.Name], c.Key.String())
		}
		details := describeValues(quotas[u.Name], nil)
		found, exists := existing[u.Name]
		if exists && found.Status == wire.UserInactive {
			details = append(details, "status=inactive")
		}
		if exists && found.External() && u.Password != (PasswordSource{}) {
			details = append(details, "external, so the file's password is not set")
		}
		if p.state.HasPermissions[u.Name] {
			details = append(details, "permissions besides its ACLs")
		}
		if len(details) > 0 {
			p.Others = append(p.Others, "state of user "+u.Name+": "+strings.Join(details, ", "))
		}
	}
}

package console

import (
	"github.com/twmb/franz-go/pkg/kadm"
)

// manageACLs adds, checks and removes an ACL whose names look like markup and parts of an address.
func (u *kafkaUser) manageACLs() {
	const subject = `CN=<b>billing</b>,O=Acme\, Inc&x=+`
	u.click("ACLs")
	u.says("No ACLs.")
	u.click("New ACL")
	u.fill("User", subject)
	u.choose("Resource type", "Group")
	u.fill("Resource name", oddGroup)
	u.choose("Pattern", "Prefixed")
	u.clickOn("document.querySelector('dialog [name=READ]')")
	u.fill("Host", "db.example.com")
	u.click("Add ACL")
	u.says("is not an IP address")
	u.shot("new acl")
	u.fill("Host", "*")
	u.click("Add ACL")
	u.cells("User:"+subject, "Allow Read", "Group prefix "+oddGroup, "*")
	u.click("New ACL")
	u.fill("User", "*")
	u.choose("Permission", "Deny")
	u.choose("Resource type", "Cluster")
	u.clickOn("document.querySelector('dialog [name=ALTER]')")
	u.clickOn("document.querySelector('dialog [name=CREATE]')")
	u.fill("Host", "192.0.2.7")
	u.click("Add ACL")
	u.cells("User:*", "Deny Alter", "Cluster", "192.0.2.7")
	u.shots("acls")

	u.click("Check access")
	u.fill("User", subject)
	u.choose("Resource type", "Cluster")
	u.choose("Operation", "Alter")
	u.fill("Host", "192.0.2.7")
	u.click("Check")
	u.says("Deny User:* Alter on Cluster from 192.0.2.7")
	u.shot("check access")
	u.click("Cancel")

	u.click("Remove Read on " + oddGroup + " for User:" + subject)
	u.click("Remove ACL")
	u.wait("document.querySelectorAll('tbody tr').length === 2")
}

// viewExternalUser creates a user through Kafka's API.
func (u *kafkaUser) viewExternalUser() {
	altered, err := u.admin.AlterUserSCRAMs(u.t.Context(), nil, []kadm.UpsertSCRAM{
		{User: "CN=scram", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "secret"},
	})
	u.check(err)
	u.check(altered.Error())
	u.click("Users")
	u.cells("CN=scram External", "Active")
	u.shots("external user")
	u.click("ACLs of CN=scram")
	u.says("No ACLs match the search.")
}

// manageQuotas sets, edits and removes a quota.
func (u *kafkaUser) manageQuotas() {
	const entity = "user <i>shop</i>, default client ID"
	u.click("Quotas")
	u.click("New quota")
	u.choose("Applies to", "A client ID of a user")
	u.fill("User", "<i>shop</i>")
	u.fill("Produce rate", "10 MB")
	u.fill("Fetch rate", "1 MiB")
	u.shot("new quota")
	u.click("Set quota")
	u.cells(entity, "Produce rate 10 MB/sFetch rate 1.0 MB/s")
	u.shots("quotas")
	u.click("Edit <i>shop</i>, default client ID")
	u.fill("Produce rate", "")
	u.click("Save")
	u.cells(entity, "Fetch rate 1.0 MB/s")
	u.wait("document.querySelector('[title=\"consumer_byte_rate=1048576\"]')") // the untouched limit is not rounded
	u.click("Remove <i>shop</i>, default client ID")
	u.click("Remove quota")
	u.says("No quotas.")
}

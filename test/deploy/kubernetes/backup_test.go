package kubernetes

import (
	"strings"
	"testing"
)

// The containers of a pod share /dev/shm, which stands for the bucket.
func TestBackupJobPrunes(t *testing.T) {
	t.Parallel()
	r := newRelease(t)
	r.install(quick, "backup.place=s3://unused/unused", "backup.keep=1")
	r.checkRecords()
	job := r.kubectl("create", "job", "backup", "--from", "cronjob/whippet-backup", "--dry-run=client", "--output", "yaml")
	const twoBackups = `[
		{"op": "copy", "from": "/spec/template/spec/initContainers/0", "path": "/spec/template/spec/initContainers/-"},
		{"op": "replace", "path": "/spec/template/spec/initContainers/0/name", "value": "earlier"}
	]`
	job = r.must(r.tryKubectl(strings.NewReader(strings.ReplaceAll(job, "s3://unused/unused", "/dev/shm/backups")),
		"patch", "--local", "--filename", "-", "--type", "json", "--patch", twoBackups, "--output", "yaml"))
	r.must(r.tryKubectl(strings.NewReader(job), "create", "--filename", "-"))
	r.awaitLog("job/backup", "Deleted 1 backup")
	expectAll(t, r.kubectl("logs", "job/backup", "--container", "backup"), "is complete: 100 messages")

	// A prune that fails ends the job, instead of repeating the backup.
	job = strings.NewReplacer("\n  name: backup\n", "\n  name: failing\n", "- --keep\n", "- --unknown\n").Replace(job)
	r.must(r.tryKubectl(strings.NewReader(job), "create", "--filename", "-"))
	await(t, "the failure of the job", func() error {
		return containsAll(r.get("job/failing", "{.status.failed} {.status.conditions[0].reason}"), "1 PodFailurePolicy")
	})
}

package jobs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

func TestASecondBackupJobOverwritesNoOtherJob(t *testing.T) {
	t.Parallel()
	d := Directory{Config: filepath.Join(t.TempDir(), scheduler.ConfigFile)}
	const content = "jobs:\n  backup: {schedule: daily}\n  copy: {kind: backup, repository: /copy/}\n"
	if err := os.WriteFile(d.Path(scheduler.JobsFile), []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	plan := func(name string) (*Installation, error) {
		in := &Installation{Schedule: scheduler.Hourly, Changes: map[string][]string{}, d: d, name: name}
		return in, in.SetBackup(Backup{Repository: "@lab"})
	}
	in, err := plan("backup-lab")
	if got := fmt.Sprint(in.Changes); err != nil || got != "map[kind:[backup] repository:[@lab] schedule:["+scheduler.Hourly.String()+"]]" {
		t.Errorf("got %s, %v", got, err)
	}
	if _, err := plan("copy"); !errors.Is(err, ErrRefused) {
		t.Errorf("got %v, want a refusal", err)
	}
}

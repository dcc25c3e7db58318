package scheduler

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/etcdkit/etcdkit/packaging"
)

func TestTheShippedCommandOfAnyBinaryIsNotAnEdit(t *testing.T) {
	t.Parallel()
	_, args, _ := strings.Cut(packaging.Unit(shippedUnit+".service"), "ExecStart=etcdkit")
	args, _, _ = strings.Cut(args, "\n")
	second := &timer{machine: Machine{IsRoot: true}, unit: shippedUnit + "-two", job: Job{Name: Main, Program: "/opt/etcdkit"}}
	line := `ExecStart="/srv/etcdkit"` + strings.Replace(args, "backup.prom", "backup-two.prom", 1)
	if !slices.Contains(second.usualLines(), comparableLine(line)) {
		t.Errorf("%s counts as an edit", line)
	}
}

func TestTheDirectTimerOfAUserIsTakenOverUnlessItIsEdited(t *testing.T) {
	const service = "home/systemd/user/etcdkit-backup.service"
	const direct = "[Service]\nEnvironmentFile=/e/backup.env\nExecStart=\"/opt/etcdkit\" snapshot save @main --cluster --require-quorum --no-create"
	m, job := newMachine(t, withSystemd, "/var/lib/systemd/linger/ada"), Job{Program: "/opt/etcdkit", Name: Main, Config: "/e/config.yaml"}
	m.IsRoot = false
	write(t, "systemctl", "#!/bin/sh\n[ $2 != cat ] || /bin/cat "+service+"\n")
	write(t, "table", "")

	write(t, service, direct+" --keep\n")
	must(t, schedulerOf(t, m, job).Remove(t.Context()))
	wantIn(t, service, "--keep")
	if _, err := schedulerOf(t, m, job).Plan(t.Context(), Daily); !errors.Is(err, ErrOtherJob) {
		t.Errorf("got %v, want a refusal", err)
	}

	write(t, service, direct+"\n")
	install(t, m, job, Daily)
	wantIn(t, service+dropIn, "EnvironmentFile=\nExecStart=\n", "job run backup")
}

func TestVariablesThatNeedAShellAreRefusedWithoutTheirValue(t *testing.T) {
	m := newMachine(t)
	m.IsRoot = false
	job := Job{Program: "/opt/etcdkit", Name: Main, Config: m.Root.Path("/e/config.yaml")}
	write(t, "table", "5 3 * * * set -a; . "+job.variables()+"; /opt/etcdkit snapshot save @main --cluster --require-quorum --no-create --quiet\n")
	for _, line := range []string{"A=hidden;b", "A=$hidden", `A="$(cat hidden)"`, ". /etc/hidden", "A=hidden B=c"} {
		write(t, job.variables(), "\n"+line+"\n")
		_, err := schedulerOf(t, m, job).Plan(t.Context(), Daily)
		if !errors.Is(err, ErrOtherJob) || !strings.Contains(err.Error(), "line 2") || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%q: %v", line, err)
		}
	}
	write(t, job.variables(), " # it's mine\nexport A=a\nB=b\r\nC='$c' # why\nD = d\n")
	install(t, m, job, Daily)
	wantIn(t, "table", "5 3 * * * /opt/etcdkit job run backup")
}

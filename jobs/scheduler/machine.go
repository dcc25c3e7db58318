package scheduler

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
)

// Machine is where a job is installed, and for whom.
type Machine struct {
	Root       machine.Root
	IsRoot     bool
	User       string
	Home       string // as in the account, which is what cron uses
	ConfigHome string // of a user who is not root
	// SkipsMetadata means that the caller has forbidden requests to the cloud's metadata service. A test run obeys that, too.
	SkipsMetadata bool
}

// ErrNoScheduler means that the machine cannot run a job for this user.
var ErrNoScheduler = errors.New("cannot schedule a job")

// Scheduler returns the scheduler that has the job, or else the one that should get it. It changes nothing.
func (m Machine) Scheduler(ctx context.Context, j Job) (Scheduler, error) {
	hasSystemd := m.has("/run/systemd/system")
	hasCron := m.has("/usr/sbin/cron") || m.has("/usr/sbin/crond")
	if m.IsRoot {
		table, err := m.systemTable(ctx, j)
		switch {
		case hasSystemd && (err != nil || !table.keepsJob()):
			return m.timer(j), nil
		case hasCron && m.has("/etc/cron.d"):
			return table, err
		}
	}
	mayUseTimer := hasSystemd && !m.IsRoot
	lingers := mayUseTimer && m.User != "" && m.has("/var/lib/systemd/linger/"+m.User)
	if m.Root.Command(ctx, "crontab").Err == nil {
		table, err := m.userTable(ctx, j)
		usesCron := err == nil && table.keepsJob()
		if usesCron || (!lingers && !m.timer(j).hasJob()) {
			return table, err
		}
	}
	switch {
	case lingers, m.timer(j).hasJob():
		return m.timer(j), nil
	case mayUseTimer:
		return nil, hint.With(fmt.Errorf("%w: there is no cron, and your timers stop when you log out", ErrNoScheduler),
			"keep them running:%s", hint.Command("loginctl", "enable-linger"))
	}
	return nil, hint.With(fmt.Errorf("%w: found neither systemd nor cron", ErrNoScheduler), "install cron")
}

// keepsJob reports whether the job belongs in the table, although the machine may have timers.
func (t *cronTable) keepsJob() bool {
	timer := t.machine.timer(t.job)
	if !timer.hasJob() {
		return t.isInUse()
	}
	t.timer = timer.Name()
	return slices.ContainsFunc(t.lines, t.isOwn)
}

// HasOtherServices reports whether the archiver or the failure handler is in use. Both load the variables of the usual directory.
func (m Machine) HasOtherServices(j Job) bool {
	isInUse := m.has(SystemFolder+"/on-failure") || m.has(unitFolder+"multi-user.target.wants/etcdkit-archive.service")
	return m.IsRoot && m.isUsual(j) && m.has("/run/systemd/system") && isInUse
}

func (m Machine) has(path string) bool { return exists(m.Root.Path(path)) }

// run runs a program of a scheduler, and returns its output. Its messages are in English, and its times in UTC.
func (m Machine) run(ctx context.Context, input string, args ...string) (string, error) {
	cmd := m.Root.Command(ctx, args[0], args[1:]...)
	var complaint strings.Builder
	cmd.Env = append(cmd.Environ(), "LC_ALL=C", "TZ=UTC")
	cmd.Stdin = strings.NewReader(input)
	cmd.Stderr = &complaint
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s", hint.ShellLine(args...), err, strings.TrimSpace(complaint.String()))
	}
	return string(out), nil
}

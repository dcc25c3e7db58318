package backupjob

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
)

// timer is a timer of systemd, with the service that it starts.
type timer struct {
	machine Machine
	job     Job
	folder  string // of the units
	scratch string // a folder for the unit of a test run
	unit    string // the name of both units, without its ending
}

func (m Machine) systemTimer(j Job) *timer {
	t := &timer{machine: m, job: j, folder: m.Root + unitFolder, scratch: m.Root + "/run/systemd/system/"}
	t.unit = t.chooseUnit()
	return t
}

func (m Machine) userTimer(j Job) *timer {
	folder := m.ConfigHome + "/systemd/user/"
	t := &timer{machine: m, job: j, folder: folder, scratch: folder}
	t.unit = t.chooseUnit()
	return t
}

// Name implements Scheduler.
func (t *timer) Name() string { return t.unit + ".timer" }

func (t *timer) service() string { return t.unit + ".service" }

func (t *timer) isEnabled(unit string) bool {
	return exists(t.folder + "timers.target.wants/" + unit + ".timer")
}

// isOwn reports whether the units have the job, and are not merely free for it.
func (t *timer) isOwn() bool { return t.variablesOf(t.unit) == t.job.Variables }

// command returns a command line of systemctl or journalctl, for the systemd that has the timer.
func (t *timer) command(program string, args ...string) []string {
	if t.machine.IsRoot {
		return append([]string{program}, args...)
	}
	return append([]string{program, "--user"}, args...)
}

func (t *timer) systemctl(ctx context.Context, args ...string) error {
	_, err := run(ctx, "", t.command("systemctl", args...)...)
	return err
}

// properties returns properties of a unit. The lines of one that has several are joined.
func (t *timer) properties(ctx context.Context, unit, names string) (map[string]string, error) {
	out, err := run(ctx, "", t.command("systemctl", "show", "--property", names, unit)...)
	values := map[string]string{}
	for line := range strings.Lines(out) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		values[name] += value
	}
	return values, err
}

// Status implements Scheduler.
func (t *timer) Status(ctx context.Context, _ time.Time) (Status, error) {
	if !t.isOwn() {
		return Status{Schedule: Off}, nil
	}
	ofTimer, err := t.properties(ctx, t.Name(), "ActiveState,TimersCalendar,NextElapseUSecRealtime,LastTriggerUSec")
	if err != nil {
		return Status{}, err
	}
	isActive := ofTimer["ActiveState"] == "active"
	if !isActive && !t.isEnabled(t.unit) {
		return Status{Schedule: Off}, nil
	}
	status := Status{Next: parseTimestamp(ofTimer["NextElapseUSecRealtime"]), RecordsRuns: true, Last: parseTimestamp(ofTimer["LastTriggerUSec"])}
	var calendars []string
	for _, found := range regexp.MustCompile(`OnCalendar=(.*?) ;`).FindAllStringSubmatch(ofTimer["TimersCalendar"], -1) {
		calendars = append(calendars, found[1])
	}
	status.Times = strings.Join(calendars, " and ")
	if i := slices.IndexFunc(Intervals(), func(s Schedule) bool { return s.calendar() == status.Times }); i >= 0 {
		status.Schedule = Intervals()[i]
	}
	if !isActive {
		status.Problem = t.Name() + " is stopped"
	}
	ofService, err := t.properties(ctx, t.service(), "ActiveState,Result,InactiveExitTimestamp")
	if started := parseTimestamp(ofService["InactiveExitTimestamp"]); !started.IsZero() { // after a reboot, only the time is known
		status.Last = started
		status.LastResult = t.resultOf(ofService)
	}
	return status, err
}

func (t *timer) resultOf(service map[string]string) string {
	switch {
	case service["ActiveState"] == "activating":
		return "still running"
	case service["Result"] == "success":
		return "succeeded"
	}
	return "FAILED; see " + hint.ShellLine(t.command("journalctl", "-u", t.service())...)
}

// parseTimestamp returns the zero time for a property without a value.
func parseTimestamp(text string) time.Time {
	at, _ := time.Parse("Mon 2006-01-02 15:04:05 MST", text)
	return at
}

// changes returns the files that differ from those of a schedule.
func (t *timer) changes(s Schedule) (contents, error) {
	if !t.machine.IsRoot {
		return t.userUnits(s).changed(), nil
	}
	files, err := t.systemUnits(s)
	return files.changed(), err
}

// Plan implements Scheduler.
func (t *timer) Plan(s Schedule) ([]string, error) {
	files, err := t.changes(s)
	return files.written(), err
}

// Install implements Scheduler. The timer gets its new times only after the service has worked.
func (t *timer) Install(ctx context.Context, s Schedule, prove func(context.Context) error) error {
	ofService, err := t.changes(s)
	if err != nil {
		return err
	}
	ofTimer := contents{}
	for path, content := range ofService {
		if strings.HasPrefix(path, t.folder+t.Name()) {
			ofTimer[path] = content
			delete(ofService, path)
		}
	}
	before := ofService.onDisk()
	err = t.load(ctx, ofService)
	if err == nil {
		err = prove(ctx)
	}
	if err != nil {
		return errors.Join(err, t.load(context.WithoutCancel(ctx), before))
	}
	if err := t.load(ctx, ofTimer); err != nil {
		return err
	}
	return t.systemctl(ctx, "enable", "--now", t.Name())
}

// load writes units, and makes systemd read them.
func (t *timer) load(ctx context.Context, files contents) error {
	if err := files.write(); err != nil {
		return err
	}
	return t.systemctl(ctx, "daemon-reload")
}

// Remove implements Scheduler. The shipped units stay.
func (t *timer) Remove(ctx context.Context) error {
	if !t.isOwn() {
		return nil
	}
	state, err := t.properties(ctx, t.Name(), "LoadState")
	if err == nil && state["LoadState"] != "not-found" {
		err = t.systemctl(ctx, "disable", "--now", t.Name())
	}
	if err != nil {
		return err
	}
	files := contents{t.folder + t.Name() + dropIn: "", t.folder + t.service() + dropIn: ""}
	if !t.machine.IsRoot || t.unit != shippedUnit {
		files[t.folder+t.Name()] = ""
		files[t.folder+t.service()] = ""
	}
	return t.load(ctx, files)
}

// Try implements Scheduler. It starts a copy of the service with all its drop-ins, including those of the operator.
//
// The service itself is not changed, so it still prunes if this process is killed. The copy does not report a
// failure, and its name does not begin with etcdkit-, because systemd would apply sandbox.conf again, after the other drop-ins.
func (t *timer) Try(ctx context.Context) (output string, err error) {
	definition, err := run(ctx, "", t.command("systemctl", "cat", t.service())...)
	if err != nil {
		return "", err
	}
	definition, err = withoutPruning(regexp.MustCompile(`(?m)^OnFailure=.*$`).ReplaceAllString(definition, ""))
	if err != nil {
		return "", err
	}
	trial := "test-" + t.service()
	defer func() {
		ctx := context.WithoutCancel(ctx)
		_ = t.systemctl(ctx, "stop", trial)         // it runs only after a signal
		_ = t.systemctl(ctx, "reset-failed", trial) // fails unless the unit has failed
		err = errors.Join(err, t.load(ctx, contents{t.scratch + trial: ""}))
	}()
	if err := t.load(ctx, contents{t.scratch + trial: definition}); err != nil {
		return "", err
	}
	since := fmt.Sprintf("@%d", time.Now().Unix())
	if err := t.systemctl(ctx, "start", trial); err != nil {
		_, _ = run(ctx, "", "journalctl", "--sync") // only root may
		journal, _ := run(ctx, "", t.command("journalctl", "--unit", trial, "--since", since, "--output", "cat", "--quiet")...)
		if journal != "" { // the error of systemctl only points to the journal of a unit that is about to be deleted
			return journal, errors.New("the service has failed")
		}
		return "", err
	}
	return "", nil
}

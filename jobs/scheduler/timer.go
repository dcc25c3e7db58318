package scheduler

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/packaging"
)

// timer is a timer of systemd, with the service that it starts.
type timer struct {
	machine Machine
	job     Job
	folder  string // of the units
	scratch string // a folder for the unit of a test run
	unit    string // the name of both units, without its ending
}

func (m Machine) unitDirectory() string {
	if m.IsRoot {
		return m.Root.Path(unitFolder)
	}
	return m.ConfigHome + "/systemd/user/"
}

func (m Machine) timer(j Job) *timer {
	t := &timer{machine: m, job: j, folder: m.unitDirectory(), scratch: m.unitDirectory()}
	if m.IsRoot {
		t.scratch = m.Root.Path("/run/systemd/system/")
	}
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
func (t *timer) isOwn() bool {
	if t.job.Name != Main {
		return t.isInstalled(t.Name()) || t.isInstalled(t.service())
	}
	return t.variablesOf(t.unit) == t.job.variables()
}

// hasJob reports whether the timer is enabled for the job.
func (t *timer) hasJob() bool {
	return t.machine.has("/run/systemd/system") && t.isOwn() && t.isEnabled(t.unit)
}

// command returns a command line of systemctl or journalctl, for the systemd that has the timer.
func (t *timer) command(program string, args ...string) []string {
	if t.machine.IsRoot {
		return append([]string{program}, args...)
	}
	return append([]string{program, "--user"}, args...)
}

func (t *timer) systemctl(ctx context.Context, args ...string) error {
	_, err := t.machine.run(ctx, "", t.command("systemctl", args...)...)
	return err
}

// properties returns properties of a unit. The lines of one that has several are joined.
func (t *timer) properties(ctx context.Context, unit, names string) (map[string]string, error) {
	out, err := t.machine.run(ctx, "", t.command("systemctl", "show", "--property", names, unit)...)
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
	status.Schedule, status.runs = parseCalendar(status.Times), runsOf(cronExpressionOf(status.Times))
	if !t.callsJobRun() {
		status.Form = Direct
	}
	status.Output = hint.ShellLine(t.command("journalctl", "-u", t.service())...)
	status.IsHalted = !isActive || !t.isEnabled(t.unit)
	status.Program, status.LoadsVariables = t.program(), t.loadsVariables()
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
		return StillRunning
	case service["Result"] == "success":
		return Succeeded
	}
	return FailedPrefix + "see " + hint.ShellLine(t.command("journalctl", "-u", t.service())...)
}

// parseTimestamp returns the zero time for a property without a value.
func parseTimestamp(text string) time.Time {
	at, _ := time.Parse("Mon 2006-01-02 15:04:05 MST", text)
	return at
}

// Plan implements Scheduler.
func (t *timer) Plan(ctx context.Context, s Schedule) ([]string, error) {
	if err := t.checkSandbox(); err != nil {
		return nil, err
	}
	file, err := t.editedFile(ctx)
	if err != nil {
		return nil, err
	}
	if file != "" {
		return nil, refuseEdited(t.job, file)
	}
	return append(t.missingUnits().written(), t.settings(s).changed().written()...), nil
}

// Install implements Scheduler. The units that the test run needs do nothing until the timer is enabled.
func (t *timer) Install(ctx context.Context, s Schedule, prove func(context.Context) error) error {
	missing := t.missingUnits()
	before := missing.onDisk()
	err := t.load(ctx, missing)
	if err == nil {
		err = prove(ctx)
	}
	if err != nil {
		return errors.Join(err, t.load(context.WithoutCancel(ctx), before))
	}
	if err := t.load(ctx, t.settings(s).changed()); err != nil {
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

// Remove implements Scheduler. The shipped units stay, and so does a direct service that the operator has edited.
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
	files := contents{t.folder + t.Name() + dropIn: "", t.folder + t.service() + dropIn: "", t.folder + t.Name() + timesDropIn: ""}
	if !t.machine.IsRoot || packaging.Unit(t.service()) == "" {
		files[t.folder+t.Name()] = ""
		files[t.folder+t.service()] = ""
	}
	if edited, err := t.editedFile(ctx); (edited != "" || err != nil) && !t.callsJobRun() {
		delete(files, t.folder+t.service())
		delete(files, t.folder+t.service()+dropIn)
	}
	return t.load(ctx, files)
}

// Definition implements Scheduler.
func (t *timer) Definition(ctx context.Context) (string, error) {
	return t.machine.run(ctx, "", t.command("systemctl", "cat", t.service())...)
}

// Try implements Scheduler. It starts a copy of the service with all its drop-ins, including those of the operator.
//
// The service itself is not changed, so it still prunes if this process is killed. The copy does not report a
// failure, and its name does not begin with etcdkit-, because systemd would apply sandbox.conf again, after the other drop-ins.
func (t *timer) Try(ctx context.Context) (output string, err error) {
	definition, err := t.Definition(ctx)
	if err != nil {
		return "", err
	}
	if planned := t.serviceDropIn(); planned != readText(t.folder+t.service()+dropIn) {
		definition += "\n" + planned
	}
	// These commands may ping, or clean up below a real run.
	definition = regexp.MustCompile(`(?m)^(OnFailure|OnSuccess|ExecStartPost)=.*$|^ExecStopPost=-find .*$`).ReplaceAllString(definition, "")
	definition, err = t.job.asTest(definition)
	if err != nil {
		return "", err
	}
	if t.machine.SkipsMetadata {
		definition += "\n[Service]\nEnvironment=" + NoMetadataVariable + "=true\n"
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
	since := fmt.Sprintf("@%.3f", float64(time.Now().UnixMilli())/1000)
	err = t.systemctl(ctx, "start", trial)
	_, _ = t.machine.run(ctx, "", "journalctl", "--sync") // only root may
	journal, _ := t.machine.run(ctx, "", t.command("journalctl", "--unit", trial, "--since", since, "--output", "cat", "--quiet")...)
	if err != nil && journal != "" { // the error of systemctl only points to the journal of a unit that is about to be deleted
		err = errors.New("the service has failed")
	}
	return journal, err
}

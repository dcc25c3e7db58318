package backupjob

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
)

const cronFile = "/etc/cron.d/etcdkit"

// offMark turns the line of an ended job into a comment, so that the flags of the operator return with the next schedule.
const offMark = "#off# "

// cronTable is a file in /etc/cron.d, or the crontab of a user. Only the times of the job's line are ever changed, so
// the flags of the operator and all other lines stay.
type cronTable struct {
	machine Machine
	job     Job
	path    string // "" for a crontab, whose lines name no user
	lines   []string
}

func (m Machine) systemTable(ctx context.Context, j Job) (*cronTable, error) {
	t := &cronTable{machine: m, job: j, path: m.Root + cronFile}
	return t, t.read(ctx)
}

func (m Machine) userTable(ctx context.Context, j Job) (*cronTable, error) {
	t := &cronTable{machine: m, job: j}
	return t, t.read(ctx)
}

// read returns an error unless it has read the whole table, because a table that was not read must not be replaced.
func (t *cronTable) read(ctx context.Context) error {
	var content string
	if t.path != "" {
		raw, err := regular.ReadFile(t.path, maxFileSize)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		content = string(raw)
	} else {
		var err error
		content, err = run(ctx, "", "crontab", "-l")
		if err != nil && !regexp.MustCompile(`no crontab|No such file`).MatchString(err.Error()) {
			return err
		}
	}
	t.lines = nil
	for line := range strings.Lines(content) {
		t.lines = append(t.lines, strings.TrimSuffix(line, "\n"))
	}
	return nil
}

// edit changes the table as it is now, because somebody may have edited it during the first backup.
func (t *cronTable) edit(ctx context.Context, change func() []string) error {
	if err := t.read(ctx); err != nil {
		return err
	}
	lines := change()
	if slices.Equal(lines, t.lines) {
		return nil
	}
	t.lines = lines
	content := ""
	for _, line := range lines {
		content += line + "\n"
	}
	if t.path != "" {
		return contents{t.path: content}.write()
	}
	_, err := run(ctx, content, "crontab", "-")
	return err
}

// cronEntry is a line of a table that runs a command.
type cronEntry struct {
	times, user, command string
}

func (e cronEntry) String() string {
	if e.user == "" {
		return e.times + " " + e.command
	}
	return e.times + " " + e.user + " " + e.command
}

// saveIn returns the entry of a line that saves to the repository. It is the zero value for any other line.
func (t *cronTable) saveIn(line string) cronEntry {
	user := `()`
	if t.path != "" {
		user = `(\S+)\s+`
	}
	parts := regexp.MustCompile(`^\s*(@\w+|[\d*]\S*(?:\s+\S+){4})\s+` + user + `(.*` + saveCommand + `(?:\s.*)?)$`).FindStringSubmatch(line)
	if parts == nil {
		return cronEntry{}
	}
	return cronEntry{times: parts[1], user: parts[2], command: parts[3]}
}

// saves reports whether the table has the job of any cluster.
func (t *cronTable) saves() bool {
	return slices.ContainsFunc(t.lines, func(line string) bool { return t.saveIn(line).command != "" })
}

// isOwn reports whether a line is that of the job.
func (t *cronTable) isOwn(line string) bool {
	entry := t.saveIn(line)
	isOfThisUser := entry.user == "" || entry.user == "root"
	return isOfThisUser && strings.Contains(entry.command, " "+escapeForCron(hint.ShellLine(t.job.Variables)))
}

// isEnded reports whether a line is that of the job, with the offMark.
func (t *cronTable) isEnded(line string) bool {
	rest, isMarked := strings.CutPrefix(line, offMark)
	return isMarked && t.isOwn(rest)
}

// usualCommand returns the command of a new job.
func (t *cronTable) usualCommand() string {
	return escapeForCron(fmt.Sprintf("set -a; . %s; %s %s --quiet", hint.ShellLine(t.job.Variables), hint.ShellLine(t.job.Program), saveLine))
}

// entry returns the job's line, and its index. Without such a line, it returns one without times: that of the ended job, or a new
// one for the end of the table.
func (t *cronTable) entry() (cronEntry, int) {
	if i := slices.IndexFunc(t.lines, t.isOwn); i >= 0 {
		return t.saveIn(t.lines[i]), i
	}
	if i := slices.IndexFunc(t.lines, t.isEnded); i >= 0 {
		entry := t.saveIn(strings.TrimPrefix(t.lines[i], offMark))
		entry.times = ""
		return entry, i
	}
	entry := cronEntry{command: t.usualCommand()}
	if t.path != "" {
		entry.user = "root"
	}
	return entry, len(t.lines)
}

// escapeForCron escapes the percent sign, at which cron ends a command.
func escapeForCron(text string) string { return strings.ReplaceAll(text, "%", `\%`) }

// Name implements Scheduler.
func (t *cronTable) Name() string {
	if t.path == "" {
		return "your crontab"
	}
	return t.path
}

// Status implements Scheduler.
func (t *cronTable) Status(_ context.Context, now time.Time) (Status, error) {
	entry, _ := t.entry()
	if entry.times == "" {
		return Status{Schedule: Off}, nil
	}
	runs := parseCronTimes(entry.times)
	if t.machine.lacksCronProcess() {
		return Status{Schedule: runs.schedule(), Times: entry.times, Problem: "cron is not running"}, nil
	}
	return Status{Schedule: runs.schedule(), Times: entry.times, Next: runs.next(now)}, nil
}

// lacksCronProcess reports whether it is certain that no cron runs. Whoever sees the first process sees those of root.
func (m Machine) lacksCronProcess() bool {
	processes, err := os.ReadDir(m.Root + "/proc")
	if err != nil || readText(m.Root+"/proc/1/comm") == "" {
		return false
	}
	return !slices.ContainsFunc(processes, func(p fs.DirEntry) bool {
		return strings.Contains(readText(filepath.Join(m.Root+"/proc", p.Name(), "comm")), "cron")
	})
}

// Plan implements Scheduler. It refuses to add a second job beside a line that somebody else has written for the same settings.
func (t *cronTable) Plan(s Schedule) ([]string, error) {
	for _, line := range t.lines {
		command := t.saveIn(line).command
		if command == "" || t.isOwn(line) {
			continue
		}
		namesSettings := strings.Contains(command, VariablesFile) || strings.Contains(command, "--config")
		if !namesSettings || strings.Contains(command, " "+filepath.Dir(t.job.Variables)+"/") {
			return nil, hint.With(fmt.Errorf("%w: %s has another line that saves to @%s", ErrOtherJob, t.Name(), Repository), "omit --schedule, or delete that line first")
		}
	}
	if t.path == "" || slices.Equal(t.scheduled(s), t.lines) {
		return nil, nil
	}
	return []string{t.path}, nil
}

// scheduled returns the lines with the job. A line that already has this schedule keeps its time of day.
func (t *cronTable) scheduled(s Schedule) []string {
	entry, i := t.entry()
	if parseCronTimes(entry.times).schedule() == s {
		return t.lines
	}
	entry.times = s.cronTimes(int(crc32.ChecksumIEEE([]byte(t.job.Host)) % 60))
	return slices.Replace(slices.Clone(t.lines), i, min(i+1, len(t.lines)), entry.String())
}

// Install implements Scheduler.
func (t *cronTable) Install(ctx context.Context, s Schedule, prove func(context.Context) error) error {
	if err := prove(ctx); err != nil {
		return err
	}
	return t.edit(ctx, func() []string { return t.scheduled(s) })
}

// Remove implements Scheduler. A line that the operator has changed stays as a comment.
func (t *cronTable) Remove(ctx context.Context) error {
	return t.edit(ctx, func() (lines []string) {
		for _, line := range t.lines {
			switch {
			case !t.isOwn(line):
				lines = append(lines, line)
			case t.saveIn(line).command != t.usualCommand():
				lines = append(lines, offMark+line)
			}
		}
		return lines
	})
}

// Try implements Scheduler. As under cron, the command has only a few variables, and those that the table sets above its line.
func (t *cronTable) Try(ctx context.Context) (string, error) {
	entry, i := t.entry()
	command, err := withoutPruning(entry.command)
	if err != nil {
		return "", err
	}
	command = strings.ReplaceAll(regexp.MustCompile(`([^\\])%.*`).ReplaceAllString(command, "$1"), `\%`, "%")
	variables := map[string]string{"HOME": t.machine.Home, "LOGNAME": t.machine.User, "PATH": "/usr/bin:/bin", "SHELL": "/bin/sh"}
	setting := regexp.MustCompile(`^\s*(\w+)\s*=\s*["']?(.*?)["']?\s*$`)
	for _, line := range t.lines[:i] {
		if parts := setting.FindStringSubmatch(line); parts != nil {
			variables[parts[1]] = parts[2]
		}
	}
	cmd := exec.CommandContext(ctx, variables["SHELL"], "-c", command)
	cmd.Env = Environ(variables)
	cmd.Dir = "/"
	if exists(variables["HOME"]) {
		cmd.Dir = variables["HOME"]
	}
	detach(cmd)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

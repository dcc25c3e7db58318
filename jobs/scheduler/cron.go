package scheduler

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/regular"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/machine"
)

const cronFile = "/etc/cron.d/etcdkit"

// offMark turns the line of an ended job into a comment, so that the flags of the operator return with the next schedule.
const offMark = "#off# "

// cronTable is a file in /etc/cron.d, or the crontab of a user. What the operator has added to
// the job's line stays, and so do all other lines.
type cronTable struct {
	machine Machine
	job     Job
	path    string // "" for a crontab, whose lines name no user
	lines   []string
	timer   string // that also runs the job, or ""
}

func (m Machine) systemTable(ctx context.Context, j Job) (*cronTable, error) {
	t := &cronTable{machine: m, job: j, path: m.Root.Path(cronFile)}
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
		content, err = t.machine.run(ctx, "", "crontab", "-l")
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
	var content strings.Builder
	for _, line := range lines {
		content.WriteString(line + "\n")
	}
	if t.path != "" {
		return contents{t.path: content.String()}.write()
	}
	_, err := t.machine.run(ctx, content.String(), "crontab", "-")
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

// entryIn returns the entry of a line that runs a command. It is the zero value for any other line.
func (t *cronTable) entryIn(line string) cronEntry {
	user := `()`
	if t.path != "" {
		user = `(\S+)\s+`
	}
	parts := regexp.MustCompile(`^\s*(@\w+|[\d*]\S*(?:\s+\S+){4})\s+` + user + `(.+)$`).FindStringSubmatch(line)
	if parts == nil {
		return cronEntry{}
	}
	return cronEntry{times: parts[1], user: parts[2], command: parts[3]}
}

// hasWords reports whether a command contains whole words.
func hasWords(command, words string) bool {
	return regexp.MustCompile(`(^|[\s/])` + regexp.QuoteMeta(words) + `($|[\s;])`).MatchString(command)
}

// isInUse reports whether the table has any job of etcdkit, so that this one belongs there too.
func (t *cronTable) isInUse() bool {
	return slices.ContainsFunc(t.lines, func(line string) bool {
		command := t.entryIn(line).command
		return hasWords(command, saveCommand) || hasWords(command, "job run") || t.isRival(line)
	})
}

// isDirect reports whether a command is that of the job, as an earlier release has installed it.
func (t *cronTable) isDirect(command string) bool {
	return t.job.Name == Main && hasWords(command, saveCommand) && strings.Contains(command, " "+escapeForCron(hint.ShellLine(t.job.variables())))
}

// isOwn reports whether a line is that of the job.
func (t *cronTable) isOwn(line string) bool {
	entry := t.entryIn(line)
	isOfThisUser := entry.user == "" || entry.user == "root"
	isManaged := hasWords(entry.command, t.job.runCommand()) && hasWords(entry.command, t.configFlag())
	return isOfThisUser && (isManaged || t.isDirect(entry.command))
}

// isRival reports whether somebody else has written a line that does the work of the job, with the same settings.
func (t *cronTable) isRival(line string) bool {
	command, kind := t.entryIn(line).command, Kind(t.job.Name)
	work := "etcdkit " + kind.Traits().Command
	if kind.Traits().UsesRepository {
		work = kind.Traits().Command + " @" + Repository
	}
	doesWork := hasWords(command, t.job.runCommand()) || ((IsReserved(t.job.Name) || t.job.Kind == kind) && hasWords(command, work))
	namesSettings := strings.Contains(command, VariablesFile) || strings.Contains(command, "--config")
	namesDirectory := strings.Contains(strings.ReplaceAll(command, "=", " "), " "+t.job.directory()+"/")
	return doesWork && !t.isOwn(line) && (!namesSettings || namesDirectory)
}

// isEnded reports whether a line is that of the job, with the offMark.
func (t *cronTable) isEnded(line string) bool {
	rest, isMarked := strings.CutPrefix(line, offMark)
	return isMarked && t.isOwn(rest)
}

func (t *cronTable) configFlag() string {
	return escapeForCron(hint.ShellLine("--config", t.job.Config))
}

func (t *cronTable) usualArguments() string {
	return " " + t.job.runCommand() + " " + t.configFlag() + " --quiet"
}

// usualCommand returns the command of a new job.
func (t *cronTable) usualCommand() string {
	return escapeForCron(hint.ShellLine(t.job.Program)) + t.usualArguments()
}

// isUnedited reports whether a command is as some release wrote it, with any path of the binary.
func (t *cronTable) isUnedited(command string) bool {
	return t.isUneditedSave(command) || regexp.MustCompile(`^(\S+|'[^']+')`+regexp.QuoteMeta(t.usualArguments())+`$`).MatchString(command)
}

// wantedEntry is entry with the usual command, unless the operator has edited the command.
func (t *cronTable) wantedEntry() (cronEntry, int) {
	entry, i := t.entry()
	if t.isUnedited(entry.command) {
		entry.command = t.usualCommand()
	}
	return entry, i
}

// entry returns the job's line, and its index. Without such a line, it returns one without times: that of the ended job, or a new
// one for the end of the table.
func (t *cronTable) entry() (cronEntry, int) {
	if i := slices.IndexFunc(t.lines, t.isOwn); i >= 0 {
		return t.entryIn(t.lines[i]), i
	}
	if i := slices.IndexFunc(t.lines, t.isEnded); i >= 0 {
		entry := t.entryIn(strings.TrimPrefix(t.lines[i], offMark))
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
	status := cronStatus(entry.times)
	status.Times, status.Twice = entry.times, t.timer
	status.Output = "cron mails it, if this machine can send mail"
	if found := regexp.MustCompile(`(?:^|; )(?:(/[^\s'"$]+)|'(/[^']+)') (?:job run|snapshot save) `).FindStringSubmatch(entry.command); found != nil {
		status.Program = strings.ReplaceAll(found[1]+found[2], `\%`, "%")
	}
	if t.isDirect(entry.command) {
		status.Form = Direct
	}
	switch {
	case entry.times == "":
		status.Schedule = Off
	case t.machine.lacksCronProcess():
		status.Problem = "cron is not running"
	default:
		status.Next = status.runs.next(now)
	}
	return status, nil
}

// lacksCronProcess reports whether it is certain that no cron runs. Whoever sees the first process sees those of root.
func (m Machine) lacksCronProcess() bool {
	isCron := func(p machine.Process) bool { return strings.Contains(p.Name(), "cron") }
	return machine.ProcessOf(m.Root, 1).Name() != "" && !slices.ContainsFunc(machine.Processes(m.Root), isCron)
}

// Plan implements Scheduler. It refuses to add a second job beside a line that somebody else has written for the same settings.
func (t *cronTable) Plan(_ context.Context, s Schedule) ([]string, error) {
	if slices.ContainsFunc(t.lines, t.isRival) {
		return nil, hint.With(fmt.Errorf("%w: %s has another line that does the same", ErrOtherJob, t.Name()), "delete that line first, or go on using it")
	}
	if t.timer != "" {
		return nil, hint.With(fmt.Errorf("%w: both %s and %s run it", ErrOtherJob, t.Name(), t.timer), "delete the cron line, or disable the timer")
	}
	if err := t.checkTakeover(); err != nil {
		return nil, err
	}
	if t.path == "" || slices.Equal(t.scheduled(s), t.lines) {
		return nil, nil
	}
	return []string{t.path}, nil
}

// scheduled returns the lines with the job. A line that already has this schedule keeps its time of day.
func (t *cronTable) scheduled(s Schedule) []string {
	entry, i := t.wantedEntry()
	if !cronStatus(entry.times).Has(s) {
		// The nodes of a cluster, and the jobs of a node, seldom get the same minute.
		entry.times = s.cronExpression(int(crc32.ChecksumIEEE([]byte(t.job.Host+strings.TrimPrefix(t.job.Name, Main))) % 60))
	}
	if before, _ := t.entry(); entry == before {
		return t.lines
	}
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
	if t.timer != "" {
		if err := t.machine.timer(t.job).Remove(ctx); err != nil {
			return err
		}
	}
	return t.edit(ctx, func() (lines []string) {
		for _, line := range t.lines {
			switch {
			case !t.isOwn(line):
				lines = append(lines, line)
			case !t.isUnedited(t.entryIn(line).command):
				lines = append(lines, offMark+line)
			}
		}
		return lines
	})
}

// Definition implements Scheduler. It includes the variables that the table sets above the line.
func (t *cronTable) Definition(context.Context) (string, error) {
	entry, i := t.entry()
	isOtherLine := func(line string) bool { return !cronSetting().MatchString(line) }
	return strings.Join(append(slices.DeleteFunc(slices.Clone(t.lines[:i]), isOtherLine), entry.command), "\n"), nil
}

// cronSetting matches a line that sets a variable. Its groups are the name and the value.
func cronSetting() *regexp.Regexp { return regexp.MustCompile(`^\s*(\w+)\s*=\s*["']?(.*?)["']?\s*$`) }

// Try implements Scheduler. As under cron, the command has only a few variables, and those that the table sets above its line.
func (t *cronTable) Try(ctx context.Context) (string, error) {
	entry, i := t.wantedEntry()
	command, err := t.job.asTest(entry.command)
	if err != nil {
		return "", err
	}
	command = strings.ReplaceAll(regexp.MustCompile(`([^\\])%.*`).ReplaceAllString(command, "$1"), `\%`, "%")
	variables := map[string]string{"HOME": t.machine.Home, "LOGNAME": t.machine.User, "PATH": "/usr/bin:/bin", "SHELL": "/bin/sh"}
	variables[machine.Variable] = t.machine.Root.Path("/")
	if t.machine.SkipsMetadata {
		variables[NoMetadataVariable] = "true"
	}
	for _, line := range t.lines[:i] {
		if parts := cronSetting().FindStringSubmatch(line); parts != nil {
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

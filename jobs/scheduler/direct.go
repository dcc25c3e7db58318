package scheduler

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/packaging"
)

// This file recognizes direct jobs, and what an operator has changed in them. They are never written or tested.

const (
	saveCommand = "snapshot save @" + Repository
	saveCluster = saveCommand + " --cluster --require-quorum"
	saveLine    = saveCluster + " " + noCreate
)

// refuseEdited returns the error for a job whose changes would be lost if it called job run.
func refuseEdited(j Job, place string) error {
	return hint.With(fmt.Errorf("%w: its command or its environment was edited in %s", ErrOtherJob, place),
		"the job is unchanged. Move your variables to %s, undo your edits, and run job set %s with your flags after --", j.variables(), j.Name)
}

// isUneditedSave reports whether a command is as an earlier release wrote it, with any path of the binary.
func (t *cronTable) isUneditedSave(command string) bool {
	variables := regexp.QuoteMeta(escapeForCron(hint.ShellLine(t.job.variables())))
	return regexp.MustCompile(`^set -a; \. ` + variables + `; (\S+|'[^']+') ` + saveLine + ` --quiet\s*$`).MatchString(command)
}

// checkTakeover refuses to replace a direct line that was edited, or that gets settings from the lines above it.
func (t *cronTable) checkTakeover() error {
	entry, i := t.entry()
	if !t.isDirect(entry.command) {
		return nil
	}
	setting := regexp.MustCompile(`^\s*((AWS|AZURE|ETCDKIT|ETCDCTL|SSL)_\w+|HOME|(?i:\w+_proxy))\s*=`)
	if !t.isUneditedSave(entry.command) || slices.ContainsFunc(t.lines[:i], setting.MatchString) {
		return refuseEdited(t.job, t.Name())
	}
	return checkLiteral(t.job.variables())
}

// checkLiteral refuses variables that need the shell of a direct cron line, because job run expands and runs nothing.
// It never quotes a line, which can contain a secret.
func checkLiteral(path string) error {
	literal := regexp.MustCompile(`^\s*(#|$)|` + assignment().String())
	for i, line := range strings.Split(readText(path), "\n") {
		if !literal.MatchString(line) {
			return hint.With(fmt.Errorf("%w: line %d of %s needs a shell, which job run does not use", ErrOtherJob, i+1, path), lineHint)
		}
	}
	return nil
}

// callsJobRun reports whether the service has been installed or taken over as a job of jobs.yaml.
func (t *timer) callsJobRun() bool {
	return strings.Contains(readText(t.folder+t.service()+dropIn), " "+t.job.runCommand()+" ")
}

// editedFile returns a file in which the operator has set the command of the service, or the environment of a direct
// one. It returns "" if there is none.
func (t *timer) editedFile(ctx context.Context) (string, error) {
	if !t.isInstalled(t.service()) {
		return "", nil
	}
	definition, err := t.Definition(ctx)
	if err != nil {
		return "", err
	}
	setting := regexp.MustCompile(`^(ExecStart|\w*Environment\w*|User)\s*=`)
	if t.callsJobRun() {
		setting = regexp.MustCompile(`^ExecStart\s*=`)
	}
	file, usual := t.service(), t.usualLines()
	for line := range strings.Lines(definition) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "# /") { // systemctl names each file
			file = line[len("# "):]
		}
		if setting.MatchString(line) && !slices.Contains(usual, comparableLine(line)) {
			return file, nil
		}
	}
	return "", nil
}

// usualLines returns the lines that a release may have written for the service, as comparableLine returns them.
func (t *timer) usualLines() (lines []string) {
	start, variables := "ExecStart="+unitWord(t.job.Program)+" ", withoutSpecifiers(t.job.variables())
	all := strings.Join([]string{
		packaging.Unit(unitPrefix + t.job.Name + ".service"), packaging.Unit(sandboxFile), t.serviceDropIn(),
		start + saveLine, // of a user
		start + saveCluster + " $" + FlagsVariable + " --metrics-file /var/lib/etcdkit/" + strings.TrimPrefix(t.unit, unitPrefix) + ".prom",
		"EnvironmentFile=" + variables, "EnvironmentFile=-" + variables,
	}, "\n")
	for line := range strings.SplitSeq(all, "\n") {
		lines = append(lines, comparableLine(line))
	}
	return lines
}

// comparableLine removes the directory of the binary from a line of a unit.
func comparableLine(line string) string {
	return regexp.MustCompile(`^ExecStart=("[^"]*/etcdkit[^/"]*"|/\S*/etcdkit) `).ReplaceAllString(line, "ExecStart=etcdkit ")
}

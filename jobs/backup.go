package jobs

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// Backup is what snapshot init wants of a backup job. An empty field leaves its setting as it is.
type Backup struct {
	Repository string // as @NAME; only the job scheduler.Main has a default
	PingURL    string
	ChatURL    string            // of all jobs
	Variables  map[string]string // that the job will have
}

// BackupName returns the name of the job that snapshot init installs for a repository.
func BackupName(repository string) string {
	if repository == scheduler.Repository {
		return scheduler.Main
	}
	return scheduler.Main + "-" + regexp.MustCompile(`[^a-z0-9]+`).ReplaceAllString(strings.ToLower(repository), "-")
}

// HasAlerts reports whether a URL is given.
func (b Backup) HasAlerts() bool { return b.PingURL != "" || b.ChatURL != "" }

// SetBackup decides the changes of jobs.yaml for a backup job with the Schedule of the installation. It refuses to overwrite
// any setting except the schedule. A job that is not to be scheduled gets an entry only for its ping URL.
//
// A direct job is taken over, and keeps its times unless there is a Schedule. It needs no context in the file, because
// snapshot init stores the cluster with the repository.
func (in *Installation) SetBackup(b Backup) (err error) {
	if in.TakesOver() && in.Schedule == "" {
		in.Schedule, err = in.installedSchedule()
		if err != nil {
			return invalid(err)
		}
	}
	values := jobfile.Values{jobfile.KeyKind: {string(scheduler.Backup)}}
	for key, value := range map[string]string{jobfile.KeyRepository: b.Repository, jobfile.KeyPingURL: b.PingURL, jobfile.KeyChatURL: b.ChatURL} {
		if value != "" {
			values[key] = []string{value}
		}
	}
	makeAbsolute(values)
	if err := in.d.checkURLs(jobSettings{values: values, variables: b.Variables}); err != nil {
		return invalid(err)
	}
	if b.ChatURL != "" {
		in.shared = jobfile.Values{jobfile.KeyChatURL: values[jobfile.KeyChatURL]}
		delete(values, jobfile.KeyChatURL)
	}
	isInFile := slices.Contains(in.d.Names(), in.name)
	if in.Installs() || b.PingURL != "" {
		maps.Copy(in.Changes, values)
		if isInFile && in.name == scheduler.Main {
			delete(in.Changes, jobfile.KeyKind) // its name says that
		}
	}
	schedule := in.Schedule
	if !isInFile && b.PingURL != "" {
		schedule = cmp.Or(schedule, in.Before.Schedule)
	}
	if schedule != "" && (isInFile || len(in.Changes) > 0) {
		in.Changes[jobfile.KeySchedule] = []string{schedule.String()}
	}
	return in.refuseOverwriting()
}

// refuseOverwriting shows no URL, because that is a secret.
func (in *Installation) refuseOverwriting() error {
	file, err := in.d.readJobs()
	if err != nil {
		return nil // Plan and Compare report it
	}
	differs := func(stored, wanted jobfile.Values, key string) bool {
		return stored[key] != nil && wanted[key] != nil && !slices.Equal(stored[key], wanted[key])
	}
	if shared, _ := file.Shared(); differs(shared, in.shared, jobfile.KeyChatURL) {
		return refused(hint.With(fmt.Errorf("refusing to overwrite the chat of all jobs in %s", file.Path),
			"omit --chat-url, or change it first:%s", in.d.Command("set", "--chat-url", "URL")))
	}
	own, _ := file.Settings(in.name, nil, nil)
	for _, key := range []string{jobfile.KeyKind, jobfile.KeyRepository} {
		if differs(own, in.Changes, key) {
			return refused(hint.With(fmt.Errorf("refusing to overwrite job %s in %s: its %s is %s", in.name, file.Path, key, own.First(key)),
				"rename or remove that job, and repeat this command"))
		}
	}
	if differs(own, in.Changes, jobfile.KeyPingURL) {
		return refused(hint.With(fmt.Errorf("refusing to overwrite the ping URL of job %s in %s", in.name, file.Path),
			"omit --ping-url, or change it first:%s", in.d.Command("set", in.name, "--ping-url", "URL")))
	}
	return nil
}

// Alerts returns those that the job has after the installation.
func (in *Installation) Alerts() []string {
	_, file, err := in.edit()
	if err != nil {
		return nil
	}
	s, _ := in.d.resolve(file, in.name, nil) // the repository may not be stored yet
	return s.alerts()
}

// Scheduled returns the schedule that the job has or gets, in the words of the operator.
func (in *Installation) Scheduled() scheduler.Schedule {
	if in.Schedule != "" {
		return in.Schedule
	}
	return in.scheduleOf(in.After)
}

// scheduleOf returns the schedule of a status as the file spells it. A scheduler alone does not show whether its times were
// asked for, or in which words.
func (in *Installation) scheduleOf(status scheduler.Status) scheduler.Schedule {
	if file, err := in.d.readJobs(); err == nil && file.Has(in.name) {
		if s, _ := in.d.resolve(file, in.name, nil); status.Has(s.schedule) {
			return s.schedule
		}
	}
	return status.Schedule
}

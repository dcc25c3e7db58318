package job

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/backupjob"
	"github.com/etcdkit/etcdkit/internal/config"
	"github.com/etcdkit/etcdkit/internal/config/jobfile"
	"github.com/etcdkit/etcdkit/internal/duration"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/store"
)

const mainRepository = "@" + backupjob.Repository

// settings are everything that decides what a job does.
type settings struct {
	name      string
	kind      backupjob.Kind
	schedule  backupjob.Schedule
	timeLimit time.Duration
	values    jobfile.Values
	variables map[string]string
	arguments []string // of the kind's command, with its name
	config    *config.File
}

func (s settings) repository() string { return s.values.First(jobfile.KeyRepository) }

// defaultsOf returns the defaults of a kind. They are those of the shipped units.
func defaultsOf(kind backupjob.Kind) jobfile.Values {
	const schedule, limit, repository = jobfile.KeySchedule, jobfile.KeyTimeLimit, jobfile.KeyRepository
	on := []string{"true"}
	return map[backupjob.Kind]jobfile.Values{
		backupjob.Backup: {schedule: {"hourly"}, limit: {"2h"}, "cluster": on, "require-quorum": on, "no-create": on},
		backupjob.Verify: {schedule: {"weekly"}, limit: {"4h"}, repository: {mainRepository}, "drill": on},
		backupjob.Age:    {schedule: {"hourly"}, limit: {"10m"}, repository: {mainRepository}, "max": {"3h"}, "verified-max": {"8d"}},
		backupjob.Health: {schedule: {"5m"}, limit: {"2m"}},
		backupjob.Scan:   {schedule: {"daily"}, limit: {"2h"}},
		backupjob.Defrag: {schedule: {"weekly"}, limit: {"2h"}, "wait-for-lock": {"30m"}},
	}[kind]
}

// kindOf returns the kind of a job with these settings.
func kindOf(name string, own jobfile.Values) (backupjob.Kind, error) {
	kind, all := own.First(jobfile.KeyKind), strings.Join(backupjob.Kinds(), ", ")
	switch {
	case backupjob.IsKind(name) && (kind == "" || kind == name):
		return backupjob.Kind(name), nil
	case kind == "":
		return "", hint.With(errors.New("kind is missing"), "set --kind to one of %s, or use one of these as the name", all)
	case !backupjob.IsKind(kind):
		return "", fmt.Errorf("invalid kind %q: want one of %s", kind, all)
	case backupjob.IsKind(name):
		return "", fmt.Errorf("invalid kind %s: this name is reserved for a job of the kind %s", kind, name)
	}
	return backupjob.Kind(kind), nil
}

// resolve layers and checks the settings of a job. After an error, it returns those that it could read.
func (d Directory) resolve(file *jobfile.File, name string, typed jobfile.Values) (s settings, err error) {
	own, mistake := file.Settings(name, nil, typed)
	s = settings{name: name, values: own}
	variables, variablesErr := d.readVariables()
	if variablesErr == nil {
		s.variables = variables.Values
	}
	s.kind, err = kindOf(name, own)
	if err != nil {
		return s, cmp.Or(mistake, file.Fault(name, err))
	}
	var configErr error
	s.config, configErr = d.readConfig()
	defaults, defaultsErr := d.defaultsFor(s)
	s.values, _ = file.Settings(name, defaults, typed)
	err = cmp.Or(s.parseKeys(), refuseFlags(own))
	if err == nil {
		s.arguments, err = argumentsOf(d.a, s)
	}
	return s, cmp.Or(mistake, file.Fault(name, err), variablesErr, configErr, defaultsErr)
}

// defaultsFor adds what the other files of the directory say to the defaults of a kind. s has only the job's own values.
func (d Directory) defaultsFor(s settings) (jobfile.Values, error) {
	defaults := defaultsOf(s.kind)
	maps.Copy(defaults, inheritedFromMain(s))
	switch limit := s.variables[backupjob.MaxAgeVariable]; {
	case s.kind == backupjob.Age && limit != "":
		defaults["max"] = []string{limit}
	case s.kind == backupjob.Verify:
		if s.values["level"] != nil || s.values["chain"] != nil {
			delete(defaults, "drill")
		}
		scratch := d.Machine.ScratchDirectory(d.job(s.name))
		if _, err := os.Stat(scratch); err == nil { // job set creates it
			defaults["scratch"] = []string{scratch}
		}
	case s.name == backupjob.Main:
		defaults[jobfile.KeyRepository] = []string{mainRepository}
		flags, err := parseFlags(d.a, s.kind, splitWords(s.variables[backupjob.FlagsVariable]))
		maps.Copy(defaults, flags)
		if err != nil {
			return defaults, fmt.Errorf("%s: %s: %w", d.path(backupjob.VariablesFile), backupjob.FlagsVariable, err)
		}
	}
	return defaults, nil
}

// inheritedFromMain returns the keys of @main and the content of its backups, for a repository without a key of its own.
// It never returns retention rules.
func inheritedFromMain(s settings) jobfile.Values {
	own := s.configured().Settings
	if s.config == nil || s.repository() == "" || own["encrypt-to"].Values != nil {
		return nil
	}
	inherited := jobfile.Values{}
	for _, flag := range map[backupjob.Kind][]string{
		backupjob.Backup: {"encrypt-to", "compress", "node-files", "include", "sign-with", "sign-password-file", "trust"},
		backupjob.Verify: {"identity", "sign-with", "sign-password-file", "trust"},
		backupjob.Age:    {"trust"},
	}[s.kind] {
		if values := s.config.Repositories[backupjob.Repository].Settings[flag].Values; values != nil && own[flag].Values == nil {
			inherited[flag] = values
		}
	}
	return inherited
}

// configured returns the repository of the job. Only one that is named with @ has settings.
func (s settings) configured() config.Repository {
	rest, isNamed := strings.CutPrefix(s.repository(), "@")
	if !isNamed || s.config == nil {
		return config.Repository{URL: s.repository()}
	}
	name, _, _ := strings.Cut(rest, "/")
	return s.config.Repositories[s.config.RepositoryName(name)]
}

// parseKeys reads and checks the settings that are not flags of the command.
func (s *settings) parseKeys() (err error) {
	s.schedule, err = backupjob.ParseSchedule(s.values.First(jobfile.KeySchedule))
	if err != nil {
		return fmt.Errorf("invalid schedule %w", err)
	}
	limit := s.values.First(jobfile.KeyTimeLimit)
	s.timeLimit, err = duration.Parse(limit)
	if err != nil || s.timeLimit <= 0 {
		return fmt.Errorf("invalid time-limit %q: want a duration such as 30m or 2h", limit)
	}
	switch repository, metrics := s.repository(), s.values.First(jobfile.KeyMetricsFile); {
	case metrics != "" && !filepath.IsAbs(metrics):
		return errors.New("invalid metrics-file: want an absolute path")
	case repository != "" && !s.kind.UsesRepository():
		return fmt.Errorf("a job of the kind %s has no repository", s.kind)
	case repository == "" && s.kind.UsesRepository():
		return hint.With(errors.New("repository is missing"), "set --repository to the directory or bucket for this copy")
	case store.IsRemote(repository) && strings.Contains(repository, "@"):
		return errors.New("invalid repository: want a URL without credentials")
	case repository != "" && repository[0] != '@' && !store.IsRemote(repository) && !filepath.IsAbs(repository):
		return errors.New(`invalid repository: want "@NAME", a bucket, or the absolute path of a directory`)
	}
	return nil
}

// localRepository returns the directory of the job's repository, or "".
func (s settings) localRepository() string {
	if url := s.configured().URL; !store.IsRemote(url) {
		return url
	}
	return ""
}

// writes returns the directories in which the job writes, besides those of its results.
func (s settings) writes() []string {
	directories := []string{s.values.First("stage"), s.values.First("scratch")}
	if s.kind != backupjob.Age {
		directories = append(directories, s.localRepository())
	}
	if metrics := s.values.First(jobfile.KeyMetricsFile); metrics != "" {
		directories = append(directories, filepath.Dir(metrics))
	}
	return slices.DeleteFunc(directories, func(path string) bool { return !filepath.IsAbs(path) })
}

// cluster says what selects the cluster of the job. It is "" for the etcd that the job finds on this machine.
func (s settings) cluster() string {
	for _, flag := range []string{"endpoints", "discovery-srv", "context", "discover"} {
		if s.values[flag] != nil {
			return flag + " " + strings.Join(s.values[flag], ",")
		}
	}
	for _, flag := range []string{"endpoints", "discovery-srv", "context", "discover"} {
		suffix := strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
		if value := cmp.Or(s.variables["ETCDKIT_"+suffix], s.variables["ETCDCTL_"+suffix]); value != "" {
			return flag + " " + value
		}
	}
	return ""
}

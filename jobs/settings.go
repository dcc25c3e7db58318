package jobs

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/internal/duration"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

const mainRepository = "@" + scheduler.Repository

// jobSettings are everything that decides what a job does.
type jobSettings struct {
	name      string
	kind      scheduler.Kind
	schedule  scheduler.Schedule
	timeLimit time.Duration
	retryFor  time.Duration
	values    jobfile.Values
	sources   map[string]string // where each value stands
	variables map[string]string
	arguments []string // of the kind's command, with its name
	config    *Config
}

func (s jobSettings) repository() string { return s.values.First(jobfile.KeyRepository) }

// defaultsOf returns the defaults of a kind.
func defaultsOf(kind scheduler.Kind) jobfile.Values {
	defaults := jobfile.Values{}
	for name, value := range kind.Traits().Defaults {
		defaults[name] = []string{value}
	}
	if kind.Traits().Retries {
		defaults[jobfile.KeyRetryFor] = []string{"10m"}
	}
	return defaults
}

// kindOf returns the kind of a job with these settings.
func kindOf(name string, own jobfile.Values) (scheduler.Kind, error) {
	kind, all := own.First(jobfile.KeyKind), strings.Join(scheduler.Kinds(), ", ")
	switch {
	case scheduler.IsKind(name) && (kind == "" || kind == name):
		return scheduler.Kind(name), nil
	case kind == "":
		return "", hint.With(errors.New("kind is missing"), "set --kind to one of %s, or use one of these as the name", all)
	case !scheduler.IsKind(kind):
		return "", fmt.Errorf("invalid kind %q: want one of %s", kind, all)
	case scheduler.IsReserved(name):
		return "", fmt.Errorf("invalid kind %s: this name is reserved for a job of the kind %s", kind, name)
	}
	return scheduler.Kind(kind), nil
}

// resolve layers and checks the settings of a job. After an error, it returns those that it could read.
func (d Directory) resolve(file *jobfile.File, name string, typed jobfile.Values) (s jobSettings, err error) {
	own, mistake := file.Settings(name, nil, typed)
	shared, sharedMistake := file.Shared()
	if own[jobfile.KeyChatURL] == nil {
		mistake = cmp.Or(mistake, sharedMistake)
	}
	s = jobSettings{name: name, values: own}
	variables, variablesErr := d.readVariables()
	if variablesErr == nil {
		s.variables = variables.Values
	}
	s.kind, err = kindOf(name, own)
	if err != nil {
		s.values, _ = file.Settings(name, shared, typed) // the chat hears of this failure, too
		return s, cmp.Or(mistake, d.blame(file, name, typed, err))
	}
	var configErr error
	s.config, configErr = d.Parser.ReadConfig(d.Config)
	s.sources = map[string]string{}
	defaults, defaultsErr := d.defaultsFor(file, s)
	for name := range own {
		s.sources[name] = scheduler.JobsFile
	}
	s.values, _ = file.Settings(name, defaults, typed)
	err = cmp.Or(s.parseKeys(), refuseFlags(own))
	if err == nil {
		s.arguments, err = d.argumentsOf(s)
	}
	return s, cmp.Or(mistake, d.blame(file, name, typed, err), variablesErr, configErr, defaultsErr)
}

// blame names the file in the error of a job's settings, unless the typed ones have caused it.
func (d Directory) blame(file *jobfile.File, name string, typed jobfile.Values, err error) error {
	fault := file.Fault(name, err)
	if err == nil || len(typed) == 0 {
		return fault
	}
	if _, stored := d.resolve(file, name, nil); file.Has(name) && stored != nil && stored.Error() == fault.Error() {
		return fault
	}
	return fmt.Errorf("job %s: %w", name, err)
}

// The sources of a setting that a job does not have itself.
const (
	sourceDefault = "default"
	sourceShared  = "all jobs in " + scheduler.JobsFile
)

// defaultsFor adds what the other files of the directory say to the defaults of a kind, and notes each source in s.
// s has only the job's own values.
func (d Directory) defaultsFor(file *jobfile.File, s jobSettings) (defaults jobfile.Values, err error) {
	defaults = jobfile.Values{}
	add := func(source string, values jobfile.Values) {
		for name, value := range values {
			defaults[name], s.sources[name] = value, source
		}
	}
	add(sourceDefault, defaultsOf(s.kind))
	switch repository := s.repositoryOfContext(); {
	case repository != "":
		add("context "+s.values.First("context")+" in "+filepath.Base(d.Config), jobfile.Values{jobfile.KeyRepository: {repository}})
		s.values = maps.Clone(s.values)
		s.values[jobfile.KeyRepository] = []string{repository} // the other defaults are those of a job that names it
	case s.kind.Traits().UsesRepository && (s.kind != scheduler.Backup || s.name == scheduler.Main):
		add(sourceDefault, jobfile.Values{jobfile.KeyRepository: {mainRepository}})
	}
	add(mainRepository+" in "+filepath.Base(d.Config), inheritedFromMain(s))
	shared, _ := file.Shared() // resolve reports the mistake
	add(sourceShared, shared)
	if context := s.contextOfRepository(); context != "" {
		add("repository in "+filepath.Base(d.Config), jobfile.Values{"context": {context}})
	}
	switch {
	case s.kind == scheduler.Age:
		if limit, source := d.ageLimit(file, s); limit != "" {
			add(source, jobfile.Values{"max": {limit}})
		}
	case s.kind == scheduler.Verify:
		if s.values["level"] != nil || s.values["chain"] != nil {
			delete(defaults, "drill")
		}
		scratch := d.Machine.ScratchDirectory(d.job(s.name))
		if _, err := os.Stat(scratch); err == nil { // job set creates it
			add(sourceDefault, jobfile.Values{"scratch": {scratch}})
		}
	case s.name == scheduler.Main:
		flags, err := d.Parser.ParseFlags(s.kind, splitWords(s.variables[scheduler.FlagsVariable]))
		add(scheduler.FlagsVariable+" in "+scheduler.VariablesFile, flags)
		if err != nil {
			return defaults, fmt.Errorf("%s: %s: %w", d.Path(scheduler.VariablesFile), scheduler.FlagsVariable, err)
		}
	}
	return defaults, nil
}

// target returns the configured repository that the job names, also by its path or URL.
func (s jobSettings) target() (found Repository) {
	if s.config == nil || strings.HasPrefix(s.repository(), "@") {
		return s.configured()
	}
	for _, r := range s.config.Repositories {
		if s.repository() != "" && r.IsAt(store.WithSlash(s.repository())) {
			if found.URL != "" {
				return Repository{}
			}
			found = r
		}
	}
	return found
}

// ageLimit returns how old the backups of an age job may be, or "". The variable follows the schedule of the main job, so a
// repository that another job fills gets its limit from that job.
func (d Directory) ageLimit(file *jobfile.File, s jobSettings) (limit, source string) {
	main := jobSettings{values: jobfile.Values{jobfile.KeyRepository: {mainRepository}}, config: s.config}
	for _, name := range file.Names() {
		own, _ := file.Settings(name, nil, nil)
		if kind, _ := kindOf(name, own); kind != scheduler.Backup || name == scheduler.Main || s.sharesRepository(main) {
			continue
		}
		if other, _ := d.resolve(file, name, nil); s.sharesRepository(other) && other.schedule.LongestGap() > 0 {
			return other.schedule.MaxAge(), "schedule of job " + name
		}
	}
	return s.variables[scheduler.MaxAgeVariable], scheduler.MaxAgeVariable + " in " + scheduler.VariablesFile
}

// inheritedFromMain returns the keys of @main and the content of its backups, for a repository without a key of its own.
// It never returns retention rules.
func inheritedFromMain(s jobSettings) jobfile.Values {
	own := s.configured().Settings
	if s.config == nil || s.repository() == "" || own["encrypt-to"] != nil {
		return nil
	}
	inherited := jobfile.Values{}
	for _, flag := range s.kind.Traits().Inherits {
		if values := s.config.Repositories[scheduler.Repository].Settings[flag]; values != nil && own[flag] == nil {
			inherited[flag] = values
		}
	}
	return inherited
}

// configured returns the repository of the job. Only one that is named with @ has settings.
func (s jobSettings) configured() Repository {
	rest, isNamed := strings.CutPrefix(s.repository(), "@")
	if !isNamed || s.config == nil {
		return Repository{URL: s.repository()}
	}
	name, _, _ := strings.Cut(rest, "/")
	return s.config.Repositories[s.config.RepositoryName(name)]
}

// encrypts reports whether a backup job has a recipient. A location also gets that of a configured repository at the same place.
func (s jobSettings) encrypts() bool {
	const flag = "encrypt-to"
	hasKey := s.effective(flag) != "" || s.variables["ETCDKIT_ENCRYPT_TO"] != ""
	if s.config != nil && !strings.HasPrefix(s.repository(), "@") {
		for _, r := range s.config.Repositories {
			hasKey = hasKey || (r.Settings[flag] != nil && r.IsAt(store.WithSlash(s.repository())))
		}
	}
	return s.kind == scheduler.Backup && hasKey
}

// storesClearText reports whether a backup job would save without encryption. One without a repository saves nothing.
func (s jobSettings) storesClearText() bool {
	return s.kind == scheduler.Backup && s.configured().URL != "" && !s.encrypts()
}

// checkRepositoryName returns an error if the configuration lacks the repository that a job names with @.
func (d Directory) checkRepositoryName(s jobSettings) error {
	if !s.kind.Traits().UsesRepository || s.configured().URL != "" {
		return nil
	}
	err := fmt.Errorf("the repository %s is not in %s", s.repository(), d.Config)
	if s.config == nil || len(s.config.Repositories) == 0 {
		return hint.With(err, "set up encrypted backups first, to a directory or a bucket:%s",
			d.withConfig("etcdkit", "snapshot", "init", "/var/backups/etcd/", "--schedule", "hourly"))
	}
	return hint.With(err, "name one of its repositories in %s, or with --repository:%s", scheduler.JobsFile, d.withConfig("etcdkit", "config", "get-repositories"))
}

// parseKeys reads and checks the settings that are not flags of the command.
func (s *jobSettings) parseKeys() (err error) {
	s.schedule, err = scheduler.ParseSchedule(s.switchable(jobfile.KeySchedule, scheduler.Off.String()))
	if err != nil {
		return fmt.Errorf("invalid schedule %w", err)
	}
	limit := s.values.First(jobfile.KeyTimeLimit)
	s.timeLimit, err = duration.Parse(limit)
	if err != nil || s.timeLimit <= 0 {
		return fmt.Errorf("invalid time-limit %q: want a duration such as 30m or 2h", limit)
	}
	retry := s.switchable(jobfile.KeyRetryFor, "0s")
	s.retryFor, err = duration.Parse(cmp.Or(retry, "0s"))
	if err != nil || s.retryFor < 0 {
		return fmt.Errorf("invalid retry-for %q: want a duration such as 10m, or off", retry)
	}
	switch repository, metrics := s.repository(), s.values.First(jobfile.KeyMetricsFile); {
	case s.retryFor > 0 && !s.kind.Traits().Retries:
		return fmt.Errorf("a job of the kind %s does not try again, so it has no retry-for", s.kind)
	case metrics != "" && !filepath.IsAbs(metrics):
		return errors.New("invalid metrics-file: want an absolute path")
	case repository != "" && !s.kind.Traits().UsesRepository:
		return fmt.Errorf("a job of the kind %s has no repository", s.kind)
	case repository == "" && s.kind.Traits().UsesRepository:
		return hint.With(errors.New("repository is missing"), "set --repository to the directory or bucket for this copy")
	case store.IsRemote(repository) && strings.Contains(repository, "@"):
		return errors.New("invalid repository: want a URL without credentials")
	case repository != "" && repository[0] != '@' && !store.IsRemote(repository) && !filepath.IsAbs(repository):
		return errors.New(`invalid repository: want "@NAME", a bucket, or the absolute path of a directory`)
	}
	return nil
}

// switchable returns the value of a key, or whenOff if that is off. Ansible reads an unquoted off as a boolean, and writes false.
func (s jobSettings) switchable(key, whenOff string) string {
	value := s.values.First(key)
	if strings.EqualFold(value, "off") || strings.EqualFold(value, "false") {
		return whenOff
	}
	return value
}

// localRepository returns the directory of the job's repository, or "".
func (s jobSettings) localRepository() string {
	if url := s.configured().URL; !store.IsRemote(url) {
		return url
	}
	return ""
}

// writes returns the directories in which the job writes, besides those of its results.
func (s jobSettings) writes() []string {
	directories := []string{s.values.First("stage"), s.values.First("scratch")}
	if s.kind.Traits().WritesRepository {
		directories = append(directories, s.localRepository())
	}
	if metrics := s.values.First(jobfile.KeyMetricsFile); metrics != "" {
		directories = append(directories, filepath.Dir(metrics))
	}
	return slices.DeleteFunc(directories, func(path string) bool { return !filepath.IsAbs(path) })
}

// splitWords splits the value of a variable into arguments as systemd does: at spaces outside quotes.
func splitWords(line string) (words []string) {
	const quoted = `'([^']*)'|"([^"]*)"|\\(.)`
	for _, word := range regexp.MustCompile(`(?:`+quoted+`|\S)+`).FindAllString(line, -1) {
		words = append(words, regexp.MustCompile(quoted).ReplaceAllString(word, "$1$2$3"))
	}
	return words
}

// refuseFlags refuses the flags that do not belong in jobs.yaml.
func refuseFlags(values jobfile.Values) error {
	for _, name := range values.Flags() {
		switch {
		case slices.Contains([]string{"config", "all-contexts", "dry-run", "watch", "help", "output", "write-out"}, name):
			return fmt.Errorf("a job cannot have the flag %s", name)
		case name == "context" && strings.Contains(values.First(name), ","):
			return errors.New("context: want one name; add a job for each cluster")
		case name == "password", name == "auth-jwt-token", name == "user" && strings.Contains(values.First(name), ":"):
			return hint.With(fmt.Errorf("%s: refusing to keep a secret among the flags", name), "use password-file, or a variable in %s", scheduler.VariablesFile)
		}
	}
	return nil
}

// argumentsOf returns the command line of a job.
func (d Directory) argumentsOf(s jobSettings) ([]string, error) {
	line := strings.Fields(s.kind.Traits().Command)
	if repository := s.repository(); strings.HasPrefix(repository, "@") {
		line = append(line, repository)
	} else if repository != "" {
		line = append(line, store.WithSlash(repository)) // without the slash, it would be a single file
	}
	flags, err := d.Parser.FormatFlags(s.kind, s.values)
	if err != nil {
		return nil, err
	}
	return append(line, flags...), nil
}

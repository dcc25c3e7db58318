package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
)

// Edit is a change of the settings of a job.
type Edit struct {
	Values jobfile.Values
	Flags  []string // of the job's command, as they are typed
	Unset  []string // the keys and flags to remove
}

// Set adds or changes a job, and applies it.
func (d Directory) Set(ctx context.Context, name string, edit Edit, opts Options) (Change, error) {
	file, err := d.readJobs()
	if err != nil {
		return Change{}, err
	}
	typed, err := d.typedSettings(file, name, edit)
	if err == nil {
		err = d.checkUnset(file, name, typed)
	}
	if err != nil {
		return Change{}, invalid(err)
	}
	in, err := d.applyJob(ctx, file, name, typed, nil, opts)
	return in.change(name), err
}

// applyJob makes one job agree with the file, after the typed changes of its own and the shared settings.
// The installation is nil if it could not be planned.
func (d Directory) applyJob(ctx context.Context, file *jobfile.File, name string, typed, shared jobfile.Values, opts Options) (*Installation, error) {
	if d.IsOfPlayground {
		return nil, refused(errors.New("refusing to schedule a job for a playground: the job would stay when the playground ends"))
	}
	in, s, err := d.planSet(ctx, file, name, typed)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(d.checkRepositoryName(s), d.checkRetention(file, s)); err != nil && in.Installs() {
		return nil, invalid(err)
	}
	in.options, in.shared = opts, shared
	abandoned := d.abandonedRepository(file, s)
	if err := in.Apply(ctx); err != nil {
		return in, err
	}
	if in.IsChanged() || in.IsTested {
		d.warnOfOtherCluster(s)
		d.warnAfterSet(in, s)
	}
	if abandoned != "" && in.IsChanged() {
		d.Log.Warn("no job of this machine saves to %s any more; if that is a mistake, undo the change, and give the new job a name of its own", abandoned)
	}
	return in, nil
}

// abandonedRepository returns the configured repository that a backup job leaves for another cluster, unless another job saves there.
func (d Directory) abandonedRepository(file *jobfile.File, s jobSettings) string {
	before, _ := d.resolve(file, s.name, nil) // planSet has reported the mistakes
	if !file.Has(s.name) || s.kind != scheduler.Backup || before.cluster() == s.cluster() || before.sharesRepository(s) || !strings.HasPrefix(before.repository(), "@") {
		return ""
	}
	for _, name := range file.Names() {
		other, _ := d.resolve(file, name, nil)
		if name != s.name && other.kind == scheduler.Backup && other.sharesRepository(before) {
			return ""
		}
	}
	return before.repository()
}

// checkUnset says where a setting stands that --unset cannot remove. That is an error if nothing at all would be removed.
func (d Directory) checkUnset(file *jobfile.File, name string, typed jobfile.Values) error {
	before, _ := d.resolve(file, name, nil) // planSet reports the mistakes
	after, _ := d.resolve(file, name, typed)
	for _, key := range slices.Sorted(maps.Keys(typed)) {
		source := after.sources[key]
		switch {
		case typed[key] != nil || after.values[key] == nil:
		case source == sourceDefault && before.sources[key] != sourceDefault: // the result names the change
		case source == sourceDefault:
			d.Log.Note("%s has its default, %s", key, after.values.First(key))
		case before.sources[key] == scheduler.JobsFile && source == sourceShared:
			d.Log.Note("job %s now has the %s of all jobs", name, key)
		case before.sources[key] == scheduler.JobsFile:
			d.Log.Warn("%s is still set, by %s", key, source)
		case source == sourceShared:
			return hint.With(fmt.Errorf("%s is set for all jobs, and not for job %s", key, name),
				"to turn it off for this job, run:%s", d.Command("set", name, "--"+key, noChat))
		default:
			return hint.With(fmt.Errorf("%s is not set in %s, but by %s", key, scheduler.JobsFile, source), "remove it there, in %s", filepath.Dir(d.Config))
		}
	}
	return nil
}

// typedSettings returns an edit as changes of the file.
func (d Directory) typedSettings(file *jobfile.File, name string, edit Edit) (jobfile.Values, error) {
	if err := jobfile.CheckName(name); err != nil {
		return nil, err
	}
	typed := jobfile.Values{}
	maps.Copy(typed, edit.Values)
	own, mistake := file.Settings(name, nil, typed)
	if mistake != nil {
		return nil, hint.Append(mistake, "correct the file in an editor")
	}
	kind, err := kindOf(name, own)
	if err != nil {
		return nil, fmt.Errorf("job %s: %w", name, err)
	}
	flags, err := d.Parser.ParseFlags(kind, edit.Flags)
	if err != nil {
		return nil, err
	}
	maps.Copy(typed, flags)
	for _, key := range edit.Unset {
		switch unknown := d.Parser.CheckFlag(kind, key); {
		case typed[key] != nil:
			return nil, fmt.Errorf("--%[1]s cannot be used with --unset %[1]s", key)
		case own[key] == nil && unknown != nil && !slices.Contains(jobfile.Keys(), key):
			return nil, unknown
		}
		typed[key] = nil
	}
	makeAbsolute(typed)
	return typed, nil
}

// makeAbsolute changes typed paths, because a job runs in another directory.
func makeAbsolute(typed jobfile.Values) {
	paths := "metrics-file cacert cert key password-file identity sign-with sign-password-file s3-ca-file include stage scratch encryption-config"
	for flag := range strings.FieldsSeq(paths) {
		for i, path := range typed[flag] {
			typed[flag][i] = repository.Absolute(path)
		}
	}
	for _, key := range urlKeys() {
		if path, ok := strings.CutPrefix(typed.First(key), "file:"); ok {
			typed[key][0] = "file:" + repository.Absolute(path)
		}
	}
}

// planSet decides the settings, and checks that the scheduler can take the job. It changes nothing.
func (d Directory) planSet(ctx context.Context, file *jobfile.File, name string, typed jobfile.Values) (*Installation, jobSettings, error) {
	s, err := d.resolve(file, name, typed)
	if err != nil {
		return nil, s, invalid(err)
	}
	j := d.job(name)
	j.Kind, j.Writes = s.kind, s.writes()
	in, err := d.installationOf(ctx, j)
	if err != nil && (s.schedule != scheduler.Off || !errors.Is(err, scheduler.ErrNoScheduler)) {
		return nil, s, err
	}
	in.Changes = typed
	if err := in.complete(file, s); err != nil {
		return nil, s, invalid(err)
	}
	s, err = d.resolve(file, name, in.Changes)
	if err != nil {
		return nil, s, invalid(err)
	}
	if !slices.Equal(s.writes(), j.Writes) { // the added context has its own repository
		return d.planSet(ctx, file, name, in.Changes)
	}
	in.Schedule = s.schedule
	in.creates = s.kind == scheduler.Backup && in.hasNewPlace(file, s)
	return in, s, nil
}

// hasNewPlace reports whether the job has not saved to its repository before. Only then may a test run create it: the
// missing repository of a job that has worked may be an unmounted disk.
func (in *Installation) hasNewPlace(file *jobfile.File, s jobSettings) bool {
	if tested := in.d.stateOf(s.name).readBasis().Facts[factPlace]; tested != "" {
		return tested != s.place()
	}
	if _, err := os.Lstat(in.d.stateOf(s.name).removalMark()); err == nil {
		return true
	}
	before, _ := in.d.resolve(file, s.name, nil)
	isFromInit := s.repository() == mainRepository && s.variables[scheduler.ConfigVariable] != ""
	return !isFromInit && (!in.Existed() || before.repository() != s.repository())
}

// complete adds what a job needs in the file to stay the same: its kind, its schedule and its context.
func (in *Installation) complete(file *jobfile.File, s jobSettings) error {
	takesOver := in.TakesOver()
	if file.Has(s.name) && !takesOver {
		return nil
	}
	in.Changes[jobfile.KeyKind] = []string{string(s.kind)}
	if own, _ := file.Settings(s.name, nil, in.Changes); own[jobfile.KeySchedule] == nil {
		schedule := s.schedule
		if in.Existed() {
			var err error
			schedule, err = in.installedSchedule()
			if err != nil {
				return err
			}
		}
		in.Changes[jobfile.KeySchedule] = []string{schedule.String()}
	}
	if !s.kind.Traits().UsesCluster || s.cluster() != "" {
		return nil
	}
	var context string
	switch {
	case s.kind == scheduler.Backup && s.target().KnowsCluster:
	case takesOver: // it has followed the current context so far
		context = s.config.Current
	case s.variables[scheduler.ConfigVariable] == "": // else snapshot init has chosen the etcd of this node
		context = cmp.Or(in.d.Caller.Context, s.config.Current)
	}
	if context != "" {
		in.Changes["context"] = []string{context}
	}
	if context != "" && takesOver && s.repository() != "" { // the context must not move its backups
		in.Changes[jobfile.KeyRepository] = []string{s.repository()}
	}
	return nil
}

func (d Directory) warnOfOtherCluster(s jobSettings) {
	selected := d.Caller.Cluster
	if s.kind.Traits().UsesCluster && s.cluster() == "" && selected != "" {
		d.Log.Warn("the job uses the etcd of this machine, and not the cluster that your shell selects (%s); to change that, add --context or --endpoints", selected)
	}
}

func (d Directory) warnAfterSet(in *Installation, s jobSettings) {
	for _, warning := range in.Warnings {
		d.Log.Warn("job %s: %s", s.name, warning)
	}
	if in.Installs() && s.storesClearText() {
		d.Log.Warn("job %s stores all data of the cluster in clear text; to encrypt it, add --encrypt-to to its flags, or use snapshot init", s.name)
	}
	isSet := func(flag string) bool { return s.values[flag] != nil || s.configured().Settings[flag] != nil }
	if in.creates && !isSet("no-prune") && !slices.ContainsFunc(strings.Fields(retention.RuleNames), isSet) {
		d.Log.Warn("job %s has no retention rules, and never deletes a backup; to add one, run:%s", s.name, d.Command("set", s.name)+" -- --keep-last 24")
	}
	if s.kind == scheduler.Backup && s.schedule.IsCron() {
		d.Log.Note("job %s: %s", s.name, s.schedule.ExplainMaxAge())
	}
	if in.NewLimit != "" {
		d.Log.Note("if another machine checks the age of the backups, set %s=%s in its %s", scheduler.MaxAgeVariable, in.NewLimit, scheduler.VariablesFile)
	}
}

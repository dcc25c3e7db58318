package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/jobs/jobfile"
	"github.com/etcdkit/etcdkit/jobs/scheduler"
)

// ClearTextFlag lets a backup job begin to store clear text.
const ClearTextFlag = "allow-clear-text"

// Options say how jobs are applied.
type Options struct {
	DryRun          bool
	Retest          bool // make a test run even if nothing differs
	AllowsClearText bool
}

// Apply makes the scheduler agree with the file. It returns a result unless it could not begin. Its error names the jobs that have failed.
func (d Directory) Apply(ctx context.Context, opts Options, removes bool) (*Application, error) {
	file, err := d.readJobs()
	if err != nil {
		return nil, err
	}
	if removes && len(file.Names()) == 0 {
		return nil, refused(hint.With(fmt.Errorf("refusing to remove all jobs: %s is missing or has no job", file.Path),
			"restore the file, or remove each job by its name:%s", d.Command("remove", "NAME")))
	}
	result := &Application{File: file.Path, DryRun: opts.DryRun, Jobs: []Change{}}
	var failures []error
	for _, name := range inOrderOfNeed(file) {
		in, err := d.applyJob(ctx, file, name, jobfile.Values{}, nil, opts)
		if err != nil && !opts.DryRun {
			d.recordFailedApply(name, err)
		}
		if ctx.Err() != nil {
			return result, context.Cause(ctx)
		}
		failures = result.add(failures, in.change(name), err)
	}
	for _, name := range d.unlisted(ctx, file) {
		c, err := Change{Name: name, Action: ActionUnlisted}, error(nil)
		if removes {
			c.Action, c.Changed = ActionRemoved, true
		}
		if removes && !opts.DryRun {
			err = d.Remove(ctx, name)
		}
		failures = result.add(failures, c, err)
	}
	if len(failures) == 0 {
		return result, nil
	}
	err = summarize(failures)
	return result, hint.With(err, "an installed job reads the files at each run, so correct them or undo your edit, and apply them again")
}

// inOrderOfNeed returns the jobs of a file with the backups first, the main one before all: the others read their repositories.
func inOrderOfNeed(file *jobfile.File) []string {
	rank := func(name string) int {
		own, _ := file.Settings(name, nil, nil) // applying the job reports a mistake
		switch kind, _ := kindOf(name, own); {
		case name == scheduler.Main:
			return 0
		case kind == scheduler.Backup:
			return 1
		case kind == scheduler.Verify: // an age job wants a verified backup
			return 2
		}
		return 3
	}
	return slices.SortedStableFunc(slices.Values(file.Names()), func(a, b string) int { return cmp.Compare(rank(a), rank(b)) })
}

// unlisted returns the jobs that call job run for this directory, but are not in its file.
func (d Directory) unlisted(ctx context.Context, file *jobfile.File) []string {
	names := d.Machine.PossibleNames(ctx)
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		if file.Has(name) {
			return true
		}
		_, status, _ := d.locate(ctx, d.job(name)) // after an error, the job counts as not installed
		return status.Schedule == scheduler.Off || status.Form != scheduler.Managed
	})
}

// add notes what has become of a job, and returns the failures so far.
func (a *Application) add(failures []error, c Change, err error) []error {
	if err != nil {
		c = Change{Name: c.Name, Action: ActionFailed, Error: err.Error(), Next: hint.Of(err)}
		failures = append(failures, err)
	}
	a.Jobs, a.Changed = append(a.Jobs, c), a.Changed || c.Changed
	return failures
}

// summarize returns one error for the jobs that could not be applied.
func summarize(failures []error) error {
	err := fmt.Errorf("%s could not be applied", output.Count(len(failures), "job"))
	for _, kind := range []error{ErrInvalid, ErrRefused} {
		if errors.Is(errors.Join(failures...), kind) {
			return kindError{err, kind}
		}
	}
	return err
}

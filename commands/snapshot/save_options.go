package snapshot

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/commands/shared/app"
	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/flagvalue"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/duration"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/internal/output"
	toolversion "github.com/etcdkit/etcdkit/internal/version"
	"github.com/etcdkit/etcdkit/snapshot"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// backupOptions returns the options of snapshot save.
func (f *saveFlags) backupOptions(a *app.App, located *sources.Repo) (opts snapshot.BackupOptions, err error) {
	opts.SaveOptions, err = f.options(a, located)
	if err != nil {
		return opts, err
	}
	if !f.noPrune {
		opts.Policy, opts.IsConfigured = located.Keep, located.Name != ""
	}
	opts.FailsWithoutQuorum = f.quorum || f.isMonitored()
	return opts, f.checkAgeName(a, opts.SaveOptions)
}

// options joins the flags and the settings of the target.
func (f *saveFlags) options(a *app.App, located *sources.Repo) (snapshot.SaveOptions, error) {
	opts, err := withRepository(a, located, f.SaveOptions)
	if err != nil {
		return opts, err
	}
	if f.FlagSet.Changed("queue") {
		opts.Queue = &f.queue
	}
	opts.Lock.Until, f.lockFor, err = parseUntil(f.lockUntil, a.Now())
	if err != nil {
		return opts, cli.Usage(err)
	}
	if kept, _ := duration.ParseRetention(f.lockUntil); kept.Months > 0 { // a lock cannot be shortened, so the shorter meaning applies
		a.Warn("--lock-until %s: m was read as minutes, so the lock ends at %s; write %dd for months, or %dmin for minutes",
			f.lockUntil, output.Time(opts.Lock.Until), kept.Length/duration.Day, kept.Months)
	}
	for _, label := range f.labels {
		key, value, ok := strings.Cut(label, "=")
		if !ok || key == "" {
			return opts, cli.Usagef("invalid --label %q: want KEY=VALUE", label)
		}
		if opts.Labels == nil {
			opts.Labels = map[string]string{}
		}
		opts.Labels[key] = value
	}
	opts.LimitUpload, opts.PartSize, opts.StaleAfter = int64(f.limit), int64(f.partSize), time.Duration(f.stale)
	return opts, nil
}

// withRepository completes the options of a save with the settings of its repository, and with the facts of this run.
func withRepository(a *app.App, located *sources.Repo, opts snapshot.SaveOptions) (_ snapshot.SaveOptions, err error) {
	opts.Compression = located.Compress
	opts.Recipients, err = located.ReadRecipients(a)
	if err != nil {
		return opts, err
	}
	opts.Include, err = located.Included(a)
	if err != nil {
		return opts, err
	}
	if err := opts.Include.Check(opts.Codec); err != nil {
		return opts, cli.Usage(err)
	}
	if _, err := codec.ParseCompression(opts.Compression); err != nil {
		return opts, cli.Usage(fmt.Errorf("--compress: %w", err))
	}
	if policy := located.Keep; !policy.IsZero() {
		if err := policy.Validate(); err != nil {
			return opts, cli.Usage(err)
		}
	}
	opts.Signing, err = located.ReadSigning(a)
	if err != nil {
		return opts, err
	}
	if opts.Signing.Trusting() && opts.Signing.Key == nil {
		return opts, cli.Usagef("--trust requires --sign-with here: an unsigned backup would not be trusted later")
	}
	opts.SecretKeys = func() snapshot.SecretKeys { return located.SecretKeys(a) }
	opts.Runs = repository.Runs{Dir: sources.RunsDir(a)}
	opts.Context = a.Global.ContextInUse()
	opts.Host, _ = os.Hostname()
	opts.Now, opts.ToolVersion = a.Now, toolversion.String()
	return opts, nil
}

// checkTarget rejects flags that the target does not support, before anything is stored.
func (f *saveFlags) checkTarget(target sources.Target, keep retention.Policy, opts snapshot.SaveOptions) error {
	needsRepository := !keep.IsZero() || f.SkipUnchanged || f.Keep || f.noCreate || len(f.Supersede) > 0 || opts.Queue != nil
	switch {
	case f.Parallel < 0:
		return fmt.Errorf("invalid --parallel %d: it cannot be negative", f.Parallel)
	case int64(f.partSize) > store.MaxPartSize:
		return fmt.Errorf("--part-size %s is too large: S3 allows 5 GiB at most", output.Bytes(int64(f.partSize)))
	case f.StallTimeout < 0 || f.MaxDuration < 0:
		return errors.New("--stall-timeout and --max-duration cannot be negative")
	case opts.Lock != (store.Lock{}) && !store.TraitsAt(target.Path).Locks:
		return hint.With(errors.New("--lock-until and --legal-hold require an S3 bucket with object lock"), "omit them; other stores can protect backups with a policy of their own")
	case needsRepository && target.Kind != sources.Repository:
		return hint.With(errors.New("--no-create, --keep, --keep-*, --queue, --supersede and --skip-unchanged require a directory or bucket, not a single file or a pipe"), "end the name of a directory with a slash")
	case len(f.continues) > 0 && target.Kind != sources.Repository:
		return hint.With(errors.New("--continues requires a directory or bucket, not a single file or a pipe"), "name the repository of the old cluster")
	case opts.Signing.Key != nil && target.Kind == sources.Pipe:
		return errors.New("--sign-with cannot be used with standard output: it signs the manifest, which a pipe does not store")
	case f.Overwrite && target.Kind != sources.File:
		return errors.New("--overwrite requires a single file: in a directory or bucket, each backup gets its own name")
	}
	return nil
}

// parseUntil parses a date, a time, or a duration from now. The duration is 0 for a date or a time.
func parseUntil(s string, now time.Time) (time.Time, time.Duration, error) {
	if s == "" {
		return time.Time{}, 0, nil
	}
	t, err := app.ParseTime(s)
	if err != nil {
		t, err = time.Parse(time.DateOnly, s)
	}
	if err == nil {
		if !t.After(now) {
			return t, 0, fmt.Errorf("--lock-until %s is in the past", s)
		}
		return t.UTC(), 0, nil
	}
	var d flagvalue.Duration
	if err := d.Set(s); err != nil || d == 0 {
		return time.Time{}, 0, fmt.Errorf("invalid --lock-until %q: want a date such as 2027-01-31, a time, or a duration such as 30d", s)
	}
	return now.Add(time.Duration(d)).UTC().Truncate(time.Second), time.Duration(d), nil
}

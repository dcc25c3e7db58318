package retention

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// DefaultStaleAfter is the age from which leftovers of unknown runs are removed.
const DefaultStaleAfter = 24 * time.Hour

// Leftover is an object or an upload that an interrupted run left behind.
type Leftover struct {
	Key     string    `json:"key"`
	Upload  string    `json:"upload,omitempty"` // the upload's id, "" for an object
	Since   time.Time `json:"since"`
	Reason  string    `json:"reason"`
	Kept    bool      `json:"kept,omitempty"` // it may not be a leftover
	Removed bool      `json:"removed"`
}

// CleanOptions says which leftovers to remove.
type CleanOptions struct {
	Runs       repository.Runs
	StaleAfter time.Duration // age from which leftovers of other machines are removed; 0 means DefaultStaleAfter
	Now        func() time.Time
	DryRun     bool
	Force      bool // delete by age even if the time is uncertain

	own []string // backups made by this run, whose times do not confirm the clock
}

// Clean removes leftovers: unfinished uploads, and data without a manifest. Those of a dead
// run of this machine are removed at once, others after StaleAfter. Clean never removes
// objects of a running save, or objects that this program did not write. recent reports whether
// a run was killed within the last SettleTime, so that more of its objects may still appear.
func Clean(ctx context.Context, l *repository.Listing, opts CleanOptions) (found []Leftover, recent bool, err error) {
	if opts.StaleAfter <= 0 {
		opts.StaleAfter = DefaultStaleAfter
	}
	ended, living := opts.Runs.Read(repository.PlaceOf(l.Repo))
	c := &cleaner{Listing: l, opts: opts, ended: ended, living: living}
	isRecent := func(d *repository.DeadRun) bool { return opts.Now().Sub(d.Began) < repository.SettleTime }
	defer func() {
		mayHaveLeftovers := err != nil || opts.DryRun || c.unsure
		for _, d := range ended {
			if mayHaveLeftovers || isRecent(d) {
				d.Run.Abandon() // the next run checks again
				continue
			}
			d.Run.End()
		}
	}()
	for _, d := range ended {
		recent = recent || isRecent(d)
	}
	if err := c.find(ctx); err != nil {
		return nil, recent, err
	}
	c.confirm(ctx)
	return c.found, recent, c.remove(ctx)
}

type cleaner struct {
	*repository.Listing
	opts   CleanOptions
	ended  map[string]*repository.DeadRun
	living map[string]bool
	found  []Leftover
	unsure bool // something was kept because it may belong to a backup

	clock *storageClock
}

// storageClock is the time of the store, and the reason why nothing may be deleted by age.
type storageClock struct {
	now time.Time
	err error
}

// time returns the time of the store. It asks only once.
func (c *cleaner) time(ctx context.Context) storageClock {
	if c.clock == nil {
		c.clock = &storageClock{}
		c.clock.now, c.clock.err = repository.StorageNow(ctx, c.Repo, c.opts.Now(), c.opts.Force)
		if c.clock.err == nil && !c.opts.Force {
			c.clock.err = checkSilence("", c.Times(c.opts.own...), c.clock.now, shortestLeftover)
		}
	}
	return *c.clock
}

// find collects the leftovers.
func (c *cleaner) find(ctx context.Context) error {
	uploads, err := c.Repo.Uploads(ctx, "")
	if err != nil && !errors.Is(err, store.ErrDenied) { // few policies allow it; CheckStore says what that means
		return fmt.Errorf("look for leftovers: %w", err)
	}
	for _, u := range uploads {
		if name, ok := repository.ParseKey(u.Key); ok || strings.HasPrefix(u.Key, repository.ProbePrefix) {
			c.consider(ctx, name, Leftover{Key: u.Key, Upload: u.ID, Since: u.Started})
		}
	}
	for _, o := range c.Probes {
		c.consider(ctx, repository.Object{}, Leftover{Key: o.Key, Since: o.Modified})
	}
	complete := map[string]bool{}
	for _, m := range c.Manifests {
		complete[m.Cluster+"/"+m.Base] = true
	}
	for _, objects := range []map[string]store.Object{c.Data, c.Files} {
		for key, o := range objects {
			if name, _ := repository.ParseKey(key); !complete[name.Cluster+"/"+name.Base] {
				c.consider(ctx, name, Leftover{Key: key, Since: o.Modified})
			}
		}
	}
	for base, keys := range c.Records {
		for _, key := range keys {
			if name, _ := repository.ParseKey(key); !complete[name.Cluster+"/"+base] {
				c.consider(ctx, name, Leftover{Key: key, Since: name.At})
			}
		}
	}
	for _, lone := range c.loneSignatures() {
		if name, ok := repository.ParseKey(lone.Key); ok {
			c.consider(ctx, name, Leftover{Key: lone.Key, Since: lone.Modified})
		}
	}
	slices.SortStableFunc(c.found, func(a, b Leftover) int { return strings.Compare(a.Key, b.Key) })
	return nil
}

// consider adds l to the leftovers if its run has ended or if it is old enough.
func (c *cleaner) consider(ctx context.Context, name repository.Object, l Leftover) {
	switch d := c.ended[name.Run]; {
	case c.living[name.Run]:
		return
	case d != nil:
		l.Reason = "the run on this machine that wrote it has ended"
	case c.deleting(l):
		l.Reason = "the run that was deleting its backup has ended"
	default:
		clock := c.time(ctx)
		if !store.IsOlder(l.Since, clock.now, c.opts.StaleAfter) {
			return
		}
		l.Reason = fmt.Sprintf("unfinished since %s", l.Since.UTC().Format(time.RFC3339))
		if clock.err != nil {
			l.Kept = true
			l.Reason += "; " + clock.err.Error()
		}
	}
	c.found = append(c.found, l)
}

// deleting reports whether a dead run was deleting the object. Objects that arrived after
// the start of that run do not count: somebody has copied the backup back.
func (c *cleaner) deleting(l Leftover) bool {
	for _, d := range c.ended {
		if slices.Contains(d.File.Deleting, l.Key) && !l.Since.After(d.Began) {
			return true
		}
	}
	return false
}

// loneSignatures returns the signatures whose signed object is missing from the listing.
func (c *cleaner) loneSignatures() (lone []store.Object) {
	for _, signatures := range c.Signatures {
		for _, o := range signatures {
			if !c.Keys[strings.TrimSuffix(o.Key, repository.SignatureSuffix)] {
				lone = append(lone, o)
			}
		}
	}
	return lone
}

// confirm checks the manifest of each leftover by its key. An object that has a manifest is
// not a leftover, even if the listing lacked the manifest.
func (c *cleaner) confirm(ctx context.Context) {
	manifests := map[string]string{} // leftover key → key of its manifest
	var ask []string
	young := false
	for _, l := range c.found {
		name, _ := repository.ParseKey(l.Key)
		manifest := name.Cluster + "/" + name.Base + repository.ManifestSuffix
		if name.Kind == repository.KindSignature {
			manifest = strings.TrimSuffix(l.Key, repository.SignatureSuffix)
		}
		if l.Upload != "" || l.Kept || strings.HasPrefix(l.Key, repository.ProbePrefix) {
			continue
		}
		if !slices.Contains(ask, manifest) {
			ask = append(ask, manifest)
		}
		manifests[l.Key] = manifest
		young = young || c.opts.Now().Sub(l.Since).Abs() < repository.SettleTime
	}
	answers := repository.ConfirmAbsent(ctx, c.Repo, ask, young && !c.opts.DryRun)
	for i, l := range c.found {
		err, asked := answers[manifests[l.Key]]
		if !asked || err == nil || errors.Is(err, store.ErrNotExist) {
			continue
		}
		c.unsure = true
		c.found[i].Kept = true
		c.found[i].Reason = fmt.Sprintf("kept because it may belong to a backup: %v", err)
	}
	c.found = slices.DeleteFunc(c.found, func(l Leftover) bool {
		err, asked := answers[manifests[l.Key]]
		return asked && err == nil
	})
}

func (c *cleaner) remove(ctx context.Context) error {
	if c.opts.DryRun {
		return nil
	}
	var errs []error
	for i, l := range c.found {
		if l.Kept {
			continue
		}
		err := error(nil)
		if l.Upload != "" {
			err = c.Repo.Abort(ctx, store.Upload{Key: l.Key, ID: l.Upload})
		} else {
			err = c.Repo.Delete(ctx, l.Key)
		}
		mayNotAbort := l.Upload != "" && errors.Is(err, store.ErrDenied) // many policies that allow deleting lack this
		if mayNotAbort || errors.Is(err, store.ErrProtected) {
			c.found[i].Kept = true
			c.found[i].Reason = err.Error()
			continue
		}
		c.found[i].Removed = err == nil
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

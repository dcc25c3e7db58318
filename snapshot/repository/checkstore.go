package repository

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/freespace"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// ErrStoreLacks means that a store does not support or permit an operation that backups
// need.
var ErrStoreLacks = errors.New("the store does not support or permit everything that backups need")

// errProbe is the error that aborts an upload on purpose.
var errProbe = errors.New("upload aborted on purpose")

// CheckStore tests every operation that backups need with its own objects, and removes
// them. A failed step does not prevent the next ones. The error is ErrStoreLacks if a step
// failed, or the cause if the store cannot be reached.
func CheckStore(ctx context.Context, repo store.Store, now func() time.Time) ([]Check, error) {
	c := &storeCheck{ctx: ctx, repo: repo, now: now, key: ProbePrefix + NewRun() + NewRun()}
	small, large := []byte("etcdkit"), make([]byte, store.MinPartSize+1)
	c.step("put", func() error { return c.put(c.key, bytes.NewReader(small)) })
	if c.err != nil {
		return nil, c.err
	}
	c.step("get", func() error { return c.get(c.key, small) })
	c.step("list", func() error { return c.list(c.key) })
	c.step("get lock", func() error { // pruning asks for it
		_, err := repo.Locked(ctx, c.key)
		return err
	})
	if store.ShowsVersions(repo) {
		c.step("list versions", func() error {
			_, _, err := store.ListHidden(ctx, repo, c.key)
			return tolerate(err, err != nil, "backups that delete markers hide are not noticed")
		})
	}
	c.step("replace", func() error {
		err := c.put(c.key, bytes.NewReader(small[1:]))
		return tolerate(err, errors.Is(err, store.ErrProtected) || errors.Is(err, store.ErrDenied),
			"backups and the change log work, but the archive cannot record quiet times or that it was pruned")
	})
	c.step("multipart", func() error { return c.put(c.key+"-large", bytes.NewReader(large)) })
	c.step("multipart get", func() error { return c.get(c.key+"-large", large) })
	c.step("abort", c.abort)
	if store.TraitsOf(repo).Uploads {
		c.step("list uploads", func() error {
			_, err := repo.Uploads(ctx, ProbePrefix)
			return tolerate(err, errors.Is(err, store.ErrDenied), "the parts of killed uploads stay until a lifecycle rule removes them")
		})
	}
	c.step("delete", func() error {
		err := cmp.Or(repo.Delete(ctx, c.key), repo.Delete(ctx, c.key+"-large"))
		return tolerate(err, errors.Is(err, store.ErrProtected), "pruning keeps each backup, and the objects of this check, until the store allows deleting them")
	})
	if errors.Is(c.err, freespace.ErrTooLittle) {
		return c.checks, errors.Join(c.err, repo.Delete(ctx, c.key), repo.Delete(ctx, c.key+"-large"))
	}
	if c.err != nil {
		return c.checks, c.err
	}
	if deleting := &c.checks[len(c.checks)-1]; deleting.Result == ResultOK {
		deleting.Detail = store.VersionAdvice(ctx, repo)
	}
	c.sweep()
	if c.bad {
		return c.checks, ErrStoreLacks
	}
	return c.checks, nil
}

// tolerated is the failure of a step that backups do not need.
type tolerated struct{ error }

func (t tolerated) Unwrap() error { return t.error }

// tolerate adds the consequence to a harmless error. It returns any other one as it is.
func tolerate(err error, isHarmless bool, consequence string) error {
	if !isHarmless {
		return err
	}
	return tolerated{fmt.Errorf("%s: %w", consequence, err)}
}

// longestCheck is the age from which objects of a check count as left behind by a killed
// one.
const longestCheck = time.Hour

// sweep removes the objects that killed checks left behind. Failures are ignored: the next
// check, and every run that cleans up, tries again.
func (c *storeCheck) sweep() {
	now, err := StorageNow(c.ctx, c.repo, c.now(), false)
	if err != nil {
		return
	}
	objects, _ := c.repo.List(c.ctx, ProbePrefix)
	for _, o := range objects {
		if store.IsOlder(o.Modified, now, longestCheck) {
			_ = c.repo.Delete(c.ctx, o.Key)
		}
	}
	uploads, _ := c.repo.Uploads(c.ctx, ProbePrefix)
	for _, u := range uploads {
		if store.IsOlder(u.Started, now, longestCheck) {
			_ = c.repo.Abort(c.ctx, u)
		}
	}
}

type storeCheck struct {
	ctx    context.Context // of this check
	repo   store.Store
	now    func() time.Time
	key    string
	checks []Check
	bad    bool
	err    error // set if the store cannot be reached, or the check would take the reserve of etcd
}

func (c *storeCheck) step(name string, do func() error) {
	if c.err != nil {
		return
	}
	start := c.now()
	err := do()
	check := Check{Name: name, Result: ResultOK, TookSeconds: c.now().Sub(start).Seconds()}
	if errors.Is(err, store.ErrUnreachable) || errors.Is(err, store.ErrNoBucket) || store.IsTransientRead(err) || errors.Is(err, freespace.ErrTooLittle) || c.ctx.Err() != nil {
		c.err = err
		return
	}
	if err != nil {
		check.Result, check.Detail = ResultSkipped, err.Error()
		if _, isTolerated := errors.AsType[tolerated](err); !isTolerated {
			check.Result, c.bad = ResultBad, true
		}
		if next := hint.Of(err); next != "" {
			check.Detail += "; " + next
		}
	}
	c.checks = append(c.checks, check)
}

func (c *storeCheck) put(key string, src io.Reader) error {
	_, err := c.repo.Put(c.ctx, key, src, store.PutOptions{PartSize: store.MinPartSize})
	return err
}

func (c *storeCheck) get(key string, want []byte) error {
	body, _, err := c.repo.Get(c.ctx, key)
	if err != nil {
		return err
	}
	got, err := io.ReadAll(io.LimitReader(body, int64(len(want))+1))
	if err == nil && !bytes.Equal(got, want) {
		err = fmt.Errorf("read back %d bytes that differ from the %d bytes written", len(got), len(want))
	}
	return errors.Join(err, body.Close())
}

func (c *storeCheck) list(key string) error {
	objects, err := c.repo.List(c.ctx, ProbePrefix)
	if err != nil {
		return err
	}
	for _, o := range objects {
		if o.Key == key {
			return nil
		}
	}
	return errors.New("the listing lacks an object that was just written")
}

// abort makes an upload fail after its first part, and returns an error if something
// remains of it.
func (c *storeCheck) abort() error {
	key := c.key + "-broken"
	src := io.MultiReader(bytes.NewReader(make([]byte, store.MinPartSize)), broken{})
	err := c.put(key, src)
	if err == nil {
		return errors.New("the store kept an aborted upload as an object")
	}
	var left []error
	for _, e := range unjoin(err) {
		if !errors.Is(e, errProbe) {
			left = append(left, e)
		}
	}
	return errors.Join(left...)
}

// broken is a reader that always fails.
type broken struct{}

func (broken) Read([]byte) (int, error) { return 0, errProbe }

// unjoin returns the errors that err joins.
func unjoin(err error) []error {
	if joined, ok := err.(interface{ Unwrap() []error }); ok { // only the outermost join
		return joined.Unwrap()
	}
	return []error{err}
}

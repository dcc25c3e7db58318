package histories

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/etcdkit/etcdkit/commands/shared/cli"
	"github.com/etcdkit/etcdkit/commands/shared/sources"
	"github.com/etcdkit/etcdkit/internal/datadir"
	"github.com/etcdkit/etcdkit/internal/datadir/wal"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/snapshot/changelog"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// hasResource reports whether a source has shown what the resource of the object is.
func (r *Reader) hasResource() bool { return r.History.Selection.Name != "" }

// lacksResource reports whether an error only means that a source is from before or after the time of the resource.
func lacksResource(err error) bool {
	return errors.Is(err, sources.ErrNotKubernetes) || errors.Is(err, objects.ErrUnknownResource)
}

// choose finds the resource in the first source.
func (r *Reader) choose(ctx context.Context, s *sources.Objects) error {
	return r.chooseWith(func(name string) (objects.Resource, error) {
		found, err := s.FindPastResource(ctx, name, func(err error) { r.App.Warn("%v", err) })
		if errors.Is(err, objects.ErrUnknownResource) && s.File != nil && s.File.DataDir != "" {
			return r.findInWAL(ctx, s, name, err)
		}
		return found, err
	})
}

// findInWAL finds a resource of which the database has neither a definition nor an object any more.
func (r *Reader) findInWAL(ctx context.Context, s *sources.Objects, name string, unknown error) (objects.Resource, error) {
	parts, _ := datadir.Find(s.File.DataDir) // Read reports a missing WAL
	l, err := wal.Read(ctx, parts.WAL(r.WALDir))
	if err != nil {
		return objects.Resource{}, unknown
	}
	defer l.Close()
	past := objects.NewPastResources(s.Prefixes)
	err = l.EachWrite(ctx, func(_ *wal.Entry, w wal.Write) {
		if w.Put != nil {
			past.Add(w.Key, w.Put.GetValue())
		}
	})
	if err != nil {
		return objects.Resource{}, err
	}
	return past.Find(name, unknown)
}

// chooseWith selects the object. find returns a resource by its name.
func (r *Reader) chooseWith(find func(name string) (objects.Resource, error)) error {
	name, namespace := r.Target.Name, r.Namespace
	if r.Target.Key != "" {
		key, ok := kube.Locate(r.Prefixes, []byte(r.Target.Key))
		if !ok {
			return cli.Usagef("%s is not the key of a Kubernetes object", output.Printable(r.Target.Key))
		}
		r.Target.Resource, name, namespace = key.GroupResource(), key.Name, key.Namespace
	}
	found, err := find(r.Target.Resource)
	if err != nil {
		return sources.ErrorOf(sourceName(r.Source), sources.AdviseResource(err))
	}
	if r.Target.Key != "" && found.Custom { // an earlier definition can have had another scope
		found.Namespaced = namespace != ""
	}
	r.History.Selection = objects.Selection{Resource: found, Name: name}
	if found.Namespaced {
		r.History.Selection.Namespace = namespace
	}
	return nil
}

// chooseInLogs finds a resource that was created after a base, even if it was deleted again. r.earlyErr is the error of that base.
func (r *Reader) chooseInLogs(ctx context.Context, repo store.Store, found *repository.Contents) error {
	var unread error
	if len(r.Prefixes) == 0 {
		var finder kube.Finder
		unread = r.eachLoggedValue(ctx, repo, found, finder.Add)
		r.Prefixes = finder.Prefixes()
	}
	if len(r.Prefixes) == 0 && len(found.Windows) > 0 && unread == nil { // with few objects, only base and log together show the prefix
		s, err := r.ObjectsOf(ctx, r.App, r.Source.Select(r.Source.AtRevision(changelog.End)))
		if err != nil {
			return sources.JudgeOpening(r.From, err)
		}
		r.Prefixes, unread = s.Prefixes, s.Close()
	}
	if len(r.Prefixes) == 0 || len(found.Windows) == 0 {
		return cmp.Or(unread, r.earlyErr)
	}
	past := objects.NewPastResources(r.Prefixes)
	unread = r.eachLoggedValue(ctx, repo, found, past.Add)
	err := r.chooseWith(func(name string) (objects.Resource, error) { return past.Find(name, r.earlyErr) })
	if lacksResource(err) { // the unread part may define it
		return cmp.Or(unread, err)
	}
	return err
}

// eachLoggedValue calls fn with each value in the log of some windows. A failure does not stop it from reading the next window.
func (r *Reader) eachLoggedValue(ctx context.Context, repo store.Store, found *repository.Contents, fn func(key, value []byte)) error {
	identities, err := r.Source.Repo.ReadIdentities(r.App)
	if err != nil {
		return err
	}
	for _, w := range found.Windows {
		log := &changelog.Log{Repository: repo, ClusterID: w.ClusterID, Lineage: w.Lineage, Identities: identities}
		_, failure := changesIn(ctx, log, w, found.Backups, func(c *mvccdb.Record) bool {
			if !c.Tombstone {
				fn(c.Key, c.Value)
			}
			return false
		})
		if err = cmp.Or(err, failure); err == nil && w.BrokenUpTo > 0 {
			err = errors.New(w.Break())
		}
	}
	if err != nil {
		return cli.CannotTell(fmt.Errorf("find the resource in the change log: %w", err))
	}
	return nil
}

package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/etcdkit/etcdkit/internal/cli"
	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/internal/mvccdb"
	"github.com/etcdkit/etcdkit/internal/output"
	"github.com/etcdkit/etcdkit/internal/store"
	"github.com/etcdkit/etcdkit/objects"
	"github.com/etcdkit/etcdkit/snapshot/archive"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// hasResource reports whether a source has shown what the resource of the object is.
func (r *historyReader) hasResource() bool { return r.history.Selection.Name != "" }

// lacksResource reports whether an error only means that a source is from before or after the time of the resource.
func lacksResource(err error) bool {
	return errors.Is(err, errNotKubernetes) || errors.Is(err, objects.ErrUnknownResource)
}

// choose finds the resource in the first source.
func (r *historyReader) choose(ctx context.Context, s *kubeSource) error {
	return r.chooseWith(func(name string) (objects.Resource, error) {
		return s.FindPastResource(ctx, name, func(err error) { r.app.Warn("%v", err) })
	})
}

// chooseWith selects the object. find returns a resource by its name.
func (r *historyReader) chooseWith(find func(name string) (objects.Resource, error)) error {
	name, namespace := r.target.Name, r.namespace
	if r.target.Key != "" {
		key, ok := kube.Locate(r.prefixes, []byte(r.target.Key))
		if !ok {
			return cli.Usagef("%s is not the key of a Kubernetes object", output.Printable(r.target.Key))
		}
		r.target.Resource, name, namespace = key.GroupResource(), key.Name, key.Namespace
	}
	found, err := find(r.target.Resource)
	if err != nil {
		return sourceError(sourceName(r.from), adviseResource(err))
	}
	if r.target.Key != "" && found.Custom { // an earlier definition can have had another scope
		found.Namespaced = namespace != ""
	}
	r.history.Selection = objects.Selection{Resource: found, Name: name}
	if found.Namespaced {
		r.history.Selection.Namespace = namespace
	}
	return nil
}

// chooseInLogs finds a resource that was created after a base, even if it was deleted again. r.earlyErr is the error of that base.
func (r *historyReader) chooseInLogs(ctx context.Context, repo store.Store, found *repository.Contents) error {
	var unread error
	if len(r.prefixes) == 0 {
		var finder kube.Finder
		unread = r.eachLoggedValue(ctx, repo, found, finder.Add)
		r.prefixes = finder.Prefixes()
	}
	if len(r.prefixes) == 0 && len(found.Windows) > 0 && unread == nil { // with few objects, only base and log together show the prefix
		unread = r.with(ctx, r.app, store.WithSlash(r.from)+"@end", func(s *kubeSource) error {
			r.prefixes = s.Prefixes
			return nil
		})
	}
	if len(r.prefixes) == 0 || len(found.Windows) == 0 {
		return cmp.Or(unread, r.earlyErr)
	}
	past := objects.NewPastResources(r.prefixes)
	unread = r.eachLoggedValue(ctx, repo, found, past.Add)
	err := r.chooseWith(func(name string) (objects.Resource, error) { return past.Find(name, r.earlyErr) })
	if lacksResource(err) { // the unread part may define it
		return cmp.Or(unread, err)
	}
	return err
}

// eachLoggedValue calls fn with each value in the log of some windows. A failure does not stop it from reading the next window.
func (r *historyReader) eachLoggedValue(ctx context.Context, repo store.Store, found *repository.Contents, fn func(key, value []byte)) error {
	identities, err := r.identities(r.app)
	if err != nil {
		return err
	}
	for _, w := range found.Windows {
		log := &archive.Log{Repository: repo, ClusterID: w.ClusterID, Lineage: w.Lineage, Identities: identities}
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
		return cli.CannotTell(fmt.Errorf("find the resource in the log: %w", err))
	}
	return nil
}

// Package extract writes the objects that Kubernetes stores in etcd to files, one for
// each object. With [Options.Clean], kubectl can apply the files, and the cluster then
// has again what it had. The package writes nothing to etcd.
package extract

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/etcdkit/etcdkit/internal/kube"
	"github.com/etcdkit/etcdkit/objects"
)

var (
	// ErrNoObjects means that the source has no keys below its etcd prefix.
	ErrNoObjects = errors.New("no Kubernetes objects found")
	// errNotEmpty means that the target folder contains files.
	errNotEmpty = errors.New("the directory is not empty")
	// ErrPrefixes means that the source has several control planes, whose objects must
	// not be mixed.
	ErrPrefixes = errors.New("objects below several etcd prefixes cannot be extracted together")
)

// Options select the objects and say how they are written.
type Options struct {
	Namespaces []string              // empty selects all, and the objects without a namespace
	Targets    []Target              // empty selects all resources
	Labels     objects.LabelSelector // empty selects all objects
	// Clean writes objects that can be applied. It adds the namespaces, definitions,
	// classes and volumes that the selected objects need, and omits what a cluster
	// creates by itself.
	Clean          bool
	IncludeSecrets bool // write Secrets; they are listed otherwise
	NewVolumes     bool // make claims request new, empty volumes
}

// Target is a resource, or one object of it.
type Target struct {
	kube.GroupResource
	Name string // "" selects all objects
}

func (o *Options) inNamespaces(name string) bool {
	return len(o.Namespaces) == 0 || slices.Contains(o.Namespaces, name)
}

// selects reports whether a key is selected, apart from its labels. A key without a
// name stands for all objects of its resource in its namespace.
func (o *Options) selects(k kube.Key) bool {
	if k.Namespace != "" && !o.inNamespaces(k.Namespace) {
		return false
	}
	for _, t := range o.Targets {
		if t.GroupResource.String() == k.GroupResource() && (t.Name == "" || k.Name == "" || t.Name == k.Name) {
			return true
		}
	}
	return len(o.Targets) == 0 && (k.Namespace != "" || len(o.Namespaces) == 0)
}

// extraction is a run of [Run].
type extraction struct {
	Options
	source  *source
	catalog map[string]objects.Resource // by resource and group
	decoder *objects.Decoder
	folder  *folder
	report  *Report
	origin  origin
	needs   needs
	found   map[string]bool // objects that were read, as "resource/name"
}

// Run writes the selected objects of a reader to the folder dir, which must be empty or
// not exist. If it fails, it removes what it wrote.
func Run(ctx context.Context, reader *objects.Reader, catalog *objects.Catalog, dir string, opts Options) (_ *Report, err error) {
	if len(reader.Prefixes) != 1 {
		return nil, fmt.Errorf("%w: %s", ErrPrefixes, strings.Join(reader.Prefixes, ", "))
	}
	x := &extraction{
		Options: opts, decoder: objects.NewDecoder(), catalog: make(map[string]objects.Resource),
		report: &Report{Dir: dir, Clean: opts.Clean, Resources: make(map[string]int)},
		needs:  make(needs), found: make(map[string]bool),
	}
	for _, r := range catalog.Resources() {
		x.catalog[r.GroupResource.String()] = r
	}
	x.source, err = openSource(ctx, reader)
	if err != nil {
		return nil, err
	}
	perm := fs.FileMode(0o644)
	if opts.IncludeSecrets || reader.Opener != nil { // what is encrypted in etcd stays private
		perm = 0o600
	}
	x.folder, err = openFolder(ctx, dir, perm)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, x.folder.close(err != nil)) }()
	if err := x.writeAll(ctx); err != nil {
		return nil, err
	}
	x.report.Revision = x.source.Revision
	if x.Clean {
		x.report.Steps = append(releaseSteps(x.report.Volumes), x.folder.steps(x.report.Resources["customresourcedefinitions.apiextensions.k8s.io"] > 0)...)
	}
	return x.report, nil
}

func (x *extraction) writeAll(ctx context.Context) error {
	if x.Clean {
		if err := x.findOrigins(ctx); err != nil {
			return err
		}
	}
	err := x.source.each(ctx, x.selects, func(item *objects.Item) error { return x.extract(item, false) })
	if err != nil {
		return err
	}
	if err := x.checkFound(); err != nil {
		return err
	}
	if !x.needs.unmet() {
		return nil
	}
	err = x.source.each(ctx, x.needs.has, func(item *objects.Item) error {
		x.needs.met(item.Key)
		return x.extract(item, true)
	})
	x.reportMissing()
	return err
}

// checkFound returns an error if a selected namespace or object does not exist, which is an
// [objects.MissingError], or nothing at all.
func (x *extraction) checkFound() error {
	if len(x.source.namespaces) == 0 { // parse has seen no key
		return ErrNoObjects
	}
	var missing []error
	for _, ns := range x.Namespaces {
		if !x.source.namespaces[ns] {
			missing = append(missing, &objects.MissingError{Selection: objects.NamespaceNamed(ns)})
		}
	}
	for _, t := range x.Targets {
		if t.Name == "" || x.found[t.GroupResource.String()+"/"+t.Name] {
			continue
		}
		s := objects.Selection{Resource: x.catalog[t.GroupResource.String()], Name: t.Name}
		s.Resource.GroupResource = t.GroupResource // OpenShift's resources are not in the catalog
		if len(x.Namespaces) == 1 {
			s.Namespace = x.Namespaces[0]
		}
		missing = append(missing, &objects.MissingError{Selection: s})
	}
	return errors.Join(missing...)
}

// extract writes an object, or reports why it is not written. needed is true for an
// object that is not selected, but that selected ones need.
func (x *extraction) extract(item *objects.Item, needed bool) error {
	gr := item.GroupResource()
	if len(x.Targets) > 0 {
		x.found[gr+"/"+item.Name] = true
	}
	if kube.Bookkeeping(kube.GroupResource{Group: item.Group, Resource: item.Resource}) {
		return nil
	}
	if reason := leftOutByName(item.Key); x.Clean && reason != "" {
		x.report.leaveOut(reason, gr)
		return nil
	}
	if item.Err != nil {
		x.report.problem(item.Key, strings.ReplaceAll(item.Err.Error(), "\n", ": "))
		x.report.KeysMissing = x.report.KeysMissing || x.source.Opener == nil
		x.report.SecretsMissing = x.report.SecretsMissing || (gr == "secrets" && !x.IncludeSecrets)
		return nil
	}
	o, err := x.decoder.Decode("", item.Value)
	if err != nil {
		x.report.problem(item.Key, cmp.Or(errors.Unwrap(err), err).Error())
		return nil
	}
	if !needed && !x.Labels.Matches(o.Meta().Labels) {
		return nil
	}
	if x.Clean {
		if reason := x.leftOut(item.Key, o); reason != "" {
			x.report.leaveOut(reason, gr)
			return nil
		}
	}
	if reason := x.refusal(item.Key, o); reason != "" {
		x.report.problem(item.Key, reason)
		return nil
	}
	return x.write(item.Key, o)
}

// refusal returns why an object must not be written, or "".
func (x *extraction) refusal(k kube.Key, o *objects.Object) string {
	r, known := x.catalog[k.GroupResource()]
	meta := o.Meta()
	switch {
	case isAmbiguous(o.Fields), meta.Name != k.Name, meta.Namespace != k.Namespace, known && o.Kind != r.Kind:
		return "the stored object does not belong to its key"
	case !x.IncludeSecrets && holdsSecrets(o, x.Clean):
		x.report.SecretsMissing = true
		return "it contains secrets"
	case !x.Clean:
		return ""
	}
	return serve(x.decoder, o, r, k.GroupResource())
}

// write writes an object to its file.
func (x *extraction) write(k kube.Key, o *objects.Object) error {
	if x.Clean {
		x.clean(k, o)
		x.needs.add(k, o, x.catalog[k.GroupResource()].Custom)
	}
	if err := x.folder.write(k, o, x.catalog[k.GroupResource()].Custom); err != nil {
		return err
	}
	x.report.Written++
	x.report.Resources[k.GroupResource()]++
	x.needs.met(k)
	return nil
}

package snapshot

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/etcdkit/etcdkit/internal/distro"
	"github.com/etcdkit/etcdkit/internal/files/bundle"
	"github.com/etcdkit/etcdkit/snapshot/codec"
	"github.com/etcdkit/etcdkit/snapshot/repository"
)

// Extracted is a folder with the files that were saved with a backup. Call Keep or Discard.
type Extracted struct {
	Dir     string `json:"dir"`
	Files   int    `json:"files"`
	Omitted int    `json:"omitted"` // number of paths that the save could not read
	Owned   bool   `json:"owned"`   // every file has its old owner
	// Snapshot and Resources are the paths of the files that AddSnapshot has written, or "".
	Snapshot  string `json:"snapshot,omitempty"`
	Resources string `json:"resources,omitempty"`

	folder *bundle.Folder
	files  []bundle.File
}

// ExtractFiles writes the files that were saved with a backup below a new or empty folder, each under its old path.
// It writes nothing unless they match the manifest.
func ExtractFiles(ctx context.Context, o *repository.Opened, dir string) (*Extracted, error) {
	files, err := o.ReadFiles(ctx)
	if err != nil {
		return nil, err
	}
	e := &Extracted{Dir: dir, Files: bundle.Count(files), Omitted: o.Manifest.Files.Omitted, files: files}
	e.folder, err = bundle.NewFolder(dir)
	if err != nil {
		return nil, err
	}
	e.Owned, err = e.folder.Extract(files)
	if err != nil {
		return nil, errors.Join(err, e.Discard())
	}
	return e, nil
}

// WithoutFiles returns a new or empty folder for the snapshot of a backup that has no files.
func WithoutFiles(dir string) (*Extracted, error) {
	folder, err := bundle.NewFolder(dir)
	if err != nil {
		return nil, err
	}
	return &Extracted{Dir: dir, Owned: true, folder: folder}, nil
}

// Keep finishes the folder.
func (e *Extracted) Keep() error { return e.folder.Close() }

// Discard removes what was written.
func (e *Extracted) Discard() error { return e.folder.Discard() }

// restoresItself reports whether a backup is from a distribution that restores a plain snapshot with a program of its own.
func restoresItself(m *repository.Manifest) bool {
	return m != nil && m.Files != nil && distro.AdviceOf(m.Files.Distribution).Restore != nil
}

// AddSnapshot writes the plain snapshot into the folder. For OpenShift, it adds the archive of static resources. Both have the
// names that OpenShift's cluster-restore.sh looks for.
func (e *Extracted) AddSnapshot(o *repository.Opened) error {
	date := "undated"
	if o.Manifest != nil {
		date = o.Manifest.CreatedAt.UTC().Format("2006-01-02_150405")
	}
	name := "snapshot_" + date + ".db"
	e.Snapshot = filepath.Join(e.Dir, name)
	err := e.folder.Create(name, func(w io.Writer) error { return codec.Copy(w, o) })
	if err != nil || !restoresItself(o.Manifest) || o.Manifest.Files.Distribution != "openshift" {
		return err
	}
	resources := staticResources(e.files)
	if len(resources) == 0 { // the script would notice this only after it has removed the data of etcd
		return errors.New("the backup lacks the static resources, without which OpenShift's restore fails halfway")
	}
	name = "static_kuberesources_" + date + ".tar.gz"
	e.Resources = filepath.Join(e.Dir, name)
	return e.folder.Create(name, func(w io.Writer) error {
		compressed := gzip.NewWriter(w)
		return errors.Join(bundle.Encode(compressed, resources), compressed.Close())
	})
}

// staticResources returns the revisions of OpenShift's static pods, with names relative to /etc/kubernetes.
func staticResources(files []bundle.File) (resources []bundle.File) {
	revision := regexp.MustCompile(`^etc/kubernetes/static-pod-resources/[a-z-]+-pod-\d+(/|$)`)
	for _, f := range files {
		if revision.MatchString(f.Name) {
			f.Name = strings.TrimPrefix(f.Name, "etc/kubernetes/")
			resources = append(resources, f)
		}
	}
	return resources
}

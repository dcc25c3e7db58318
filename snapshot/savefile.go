package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/etcdkit/etcdkit/internal/files/dirfd"
	"github.com/etcdkit/etcdkit/internal/hint"
	"github.com/etcdkit/etcdkit/snapshot/repository"
	"github.com/etcdkit/etcdkit/snapshot/retention"
	"github.com/etcdkit/etcdkit/snapshot/store"
)

// SaveFile writes a snapshot to the file called name, and only if needsManifest, also name.json. An existing file is
// replaced after the new snapshot was examined, and compared with its content. If there is a doubt, the new snapshot
// is stored beside the file, as Saved.Path and Saved.Doubt say. Temporary files that killed runs left behind for the same
// name are removed first.
func SaveFile(ctx context.Context, src Source, name string, opts SaveOptions) (*Saved, error) {
	saved, err := src.sparingDamage(ctx, opts, func(src Source, opts SaveOptions) (*Saved, error) { return saveFile(ctx, src, name, opts) })
	if err == nil && errors.Is(saved.Doubt, errWorseValues) { // only now is it known which members have the damage
		destroyed, _ := errors.AsType[*repository.DestroyedError](saved.CheckValues())
		saved.Doubt = hint.With(fmt.Errorf("%s was not replaced: %w", name, destroyed), "%s", destroyed.Advice(name))
	}
	return saved, err
}

func saveFile(ctx context.Context, src Source, name string, opts SaveOptions) (*Saved, error) {
	if opts.Include.isSet() {
		return nil, errIncludeTarget()
	}
	opts, err := opts.plan()
	if err != nil {
		return nil, err
	}
	opts.examineFile = opts.Plain()
	folder, file := store.NewFolder(filepath.Dir(name)), filepath.Base(name)
	if err := checkTarget(name); err != nil {
		return nil, fmt.Errorf("save snapshot: %w", err)
	}
	if !opts.Overwrite {
		if _, err := identify(name); err != nil { // before the download
			return nil, fmt.Errorf("save snapshot: %w", err)
		}
	}
	cleaned, err := opts.sweepParts(name)
	if err != nil {
		return nil, fmt.Errorf("save snapshot: %w", err)
	}
	// If the run cannot be registered, its leftovers are removed by age.
	run, _ := opts.Runs.Start(repository.NewRun(), repository.RunFile{Repository: repository.Absolute(name)})
	defer run.End()
	temp := "." + stem(file) + "." + run.ID + partSuffix
	saved, err := src.capture(ctx, opts, run.ID, sink{
		put: func(ctx context.Context, m *repository.Manifest, r io.Reader, size int64) error {
			_, err := folder.Put(ctx, temp, r, opts.putOptions(m, size))
			return err
		},
		finish: func(ctx context.Context, c *candidate, saved *Saved) error {
			return saved.place(ctx, c, name, temp, opts)
		},
	})
	if saved != nil {
		saved.Cleaned = cleaned
	}
	if err != nil {
		ctx, cancel := store.ForCleanUp(ctx, undoTimeout)
		defer cancel()
		return saved, errors.Join(err, folder.Delete(ctx, temp))
	}
	return saved, nil
}

// place examines the temporary file, and gives it its name. It reads the old file before it locks the folder, because that takes long.
func (s *Saved) place(ctx context.Context, c *candidate, name, temp string, opts SaveOptions) error {
	folder := store.NewFolder(filepath.Dir(name))
	if opts.examineFile {
		if err := s.examine(ctx, folder.Path(temp)); err != nil {
			return err
		}
	}
	choose := func() (*oldFile, error) {
		s.judgeZeros(nil)
		if opts.Overwrite {
			return &oldFile{name: name}, nil
		}
		return s.chooseFile(ctx, c, name)
	}
	old, err := choose()
	if err != nil {
		return err
	}
	return withFolderLocked(ctx, filepath.Dir(name), func() error {
		if !old.isUnchanged() {
			old, err = choose()
			if err != nil {
				return err
			}
		}
		s.Path, s.Manifest.Data = old.name, filepath.Base(old.name)
		return s.replace(ctx, old, temp, opts.Signing, opts.Overwrite || old.name != name)
	})
}

// replace puts the temporary file in the place of old. A FILE.json that is not its manifest stays, unless it is in the way.
func (s *Saved) replace(ctx context.Context, old *oldFile, temp string, signing repository.Signing, mayOverwrite bool) error {
	m, folder := s.Manifest, store.NewFolder(filepath.Dir(old.name))
	own, _ := repository.ManifestOf(old.name) // only a file in a repository has an error
	hasManifest := own != nil
	if _, err := os.Lstat(old.name + repository.ManifestSuffix); err == nil && !hasManifest && needsManifest(m, signing) && !mayOverwrite {
		return refuseToReplace(old.name+repository.ManifestSuffix, "it is not the manifest of that snapshot")
	}
	switch {
	case old.keptAs != "":
		if err := old.keep(ctx, folder, hasManifest); err != nil {
			return err
		}
		why := "old keys of %s have vanished; that snapshot stays as %s until this happens again"
		if old.isRestored {
			why = "the cluster was restored, and may lack writes that %s had; that snapshot stays as %s until you delete it"
		}
		s.Warnings = append(s.Warnings, fmt.Sprintf(why, old.name, old.keptAs))
	case old.content != nil && s.Doubt == nil:
		s.Notes = append(s.Notes, fmt.Sprintf("replaced the snapshot of %s at revision %d", old.content.CreatedAt.UTC().Format(time.RFC3339), old.content.EarliestRevision()))
	}
	if !hasManifest && !needsManifest(m, signing) {
		defer func() { _ = folder.Delete(ctx, asideName(m.Data)) }() // as in publish
		return folder.Rename(temp, m.Data)
	}
	return publish(ctx, folder, temp, m, signing)
}

// keep renames the file, and its manifest and signature. After a restore, it chooses a name that no file has.
func (f *oldFile) keep(ctx context.Context, folder *store.Folder, hasManifest bool) error {
	for first, n := f.keptAs, 2; f.isRestored; n++ {
		if _, err := os.Lstat(f.keptAs); err != nil {
			break
		}
		f.keptAs = fmt.Sprintf("%s-%d", first, n)
	}
	from, to := filepath.Base(f.name), filepath.Base(f.keptAs)
	endings := []string{"", repository.ManifestSuffix, repository.ManifestSuffix + repository.SignatureSuffix}
	if earlier, _ := repository.ManifestOf(f.keptAs); earlier != nil { // of the file that this one replaces
		if err := errors.Join(folder.Delete(ctx, to+endings[1]), folder.Delete(ctx, to+endings[2])); err != nil {
			return err
		}
	}
	if !hasManifest {
		endings = endings[:1]
	}
	for _, ending := range endings {
		if err := folder.Rename(from+ending, to+ending); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// needsManifest reports whether a reader must know something about a snapshot that its file cannot hold.
func needsManifest(m *repository.Manifest, signing repository.Signing) bool {
	return m.Encrypted() || signing.Key != nil || len(m.Labels) > 0 || m.Writer.Context != "" || !m.Quorum || m.Destroyed() != nil
}

// checkTarget returns an error if name cannot be the name of a snapshot file.
func checkTarget(name string) error {
	if _, err := os.Stat(filepath.Dir(name)); err != nil {
		return hint.With(err, "create the directory or correct the path")
	}
	if info, err := os.Lstat(name); err == nil && !info.Mode().IsRegular() {
		return hint.With(fmt.Errorf("write %s: %w", name, errSpecialFile), "use the name of a regular file, or - for standard output")
	}
	return nil
}

// errSpecialFile means that the path is a device, pipe, link or folder, which a snapshot
// must not replace.
var errSpecialFile = errors.New("the path exists and is not a regular file")

// partSuffix is the extension of unfinished files.
const partSuffix = ".part"

// renamer is the part of store.Folder that publish uses.
type renamer interface {
	store.Store
	Rename(from, to string) error
}

// publish renames a finished file to its final name and writes any manifest. It sets the
// old manifest aside first, because the new file would count as damaged with it, while both
// files can be verified without a manifest, by the SHA-256 at their end. The old manifest
// remains until the new one exists, so that a later run can identify the file if this one
// is killed.
func publish(ctx context.Context, folder renamer, temp string, m *repository.Manifest, signing repository.Signing) error {
	manifest := m.Data + repository.ManifestSuffix
	if err := folder.Rename(manifest, asideName(m.Data)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := folder.Delete(ctx, manifest+repository.SignatureSuffix); err != nil {
		return err
	}
	if err := folder.Rename(temp, m.Data); err != nil {
		return err
	}
	if needsManifest(m, signing) {
		if err := repository.WriteRecord(ctx, signing.Repository(folder), manifest, m); err != nil {
			return err
		}
	}
	_ = folder.Delete(ctx, asideName(m.Data)) // if it remains, it is ignored and removed by the next save
	return nil
}

// asideName returns the temporary name of a file's manifest while the file is replaced.
func asideName(file string) string { return "." + stem(file) + repository.ManifestSuffix + ".old" }

// stem returns the part of a file's temporary names that identifies it. It leaves room for two sets of suffixes.
func stem(file string) string { return dirfd.Shorten(file, 64) }

// sweepParts removes unfinished files of the same name: those of dead runs of this machine
// at once, those of unknown runs after StaleAfter.
func (o SaveOptions) sweepParts(name string) (cleaned []retention.Leftover, err error) {
	ended, living := o.Runs.Read(repository.Absolute(name))
	defer func() {
		for _, d := range ended {
			d.Run.End()
		}
	}()
	dir, err := dirfd.Open(filepath.Dir(name))
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	names, err := dir.Names()
	if err != nil && !errors.Is(err, fs.ErrPermission) { // it may be written to all the same
		return nil, err
	}
	hex := fmt.Sprintf(`\.[0-9a-f]{%d}\%s`, repository.RunDigits, partSuffix)
	part := regexp.MustCompile(`^\.\.?` + regexp.QuoteMeta(stem(filepath.Base(name))) + `\.([0-9a-f]+)\` + partSuffix + `(` + hex + `)?$`)
	for _, entry := range names {
		found := part.FindStringSubmatch(entry)
		if found == nil || living[found[1]] {
			continue
		}
		info, err := dir.Lstat(entry)
		if err != nil || !info.Mode.IsRegular() {
			continue
		}
		l := retention.Leftover{Key: entry, Since: info.Modified, Reason: "the run on this machine that wrote it has ended"}
		if ended[found[1]] == nil {
			if o.Now().Sub(l.Since) <= o.staleAfter() {
				continue
			}
			l.Reason = "unfinished since " + l.Since.UTC().Format(time.RFC3339)
		}
		if err := dir.Unlink(entry); err != nil {
			return cleaned, err
		}
		l.Removed = true
		cleaned = append(cleaned, l)
	}
	return cleaned, nil
}

func (o SaveOptions) staleAfter() time.Duration {
	if o.StaleAfter > 0 {
		return o.StaleAfter
	}
	return retention.DefaultStaleAfter
}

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

// SaveFile writes a snapshot to the file called name, and its manifest to name.json. An
// existing file is only replaced after the new snapshot was examined. Temporary files that
// killed runs left behind for the same name are removed first. The snapshot of a corrupt
// member, or one with a destroyed value, never replaces a better one: its name gets CorruptSuffix,
// as Manifest.Data shows. Any other doubtful one gets EmptiedSuffix.
func SaveFile(ctx context.Context, src Source, name string, opts SaveOptions) (*Saved, error) {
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
	cleaned, err := opts.sweepParts(name)
	if err != nil {
		return nil, fmt.Errorf("save snapshot: %w", err)
	}
	// If the run cannot be registered, its leftovers are removed by age.
	run, _ := opts.Runs.Start(repository.NewRun(), repository.RunFile{Repository: repository.Absolute(name)})
	defer run.End()
	temp := "." + stem(file) + "." + run.ID + partSuffix
	var old oldFile
	saved, err := src.capture(ctx, opts, run.ID, sink{stored: old.ask, put: func(ctx context.Context, m *repository.Manifest, r io.Reader, size int64) error {
		old = oldFile{name: name, overwrite: opts.Overwrite}
		if old.isBetterThan(m) {
			old = oldFile{name: name + CorruptSuffix, overwrite: true}
		}
		m.Data = filepath.Base(old.name)
		if err := old.inspect(ctx, m); err != nil {
			return err
		}
		_, err := folder.Put(ctx, temp, r, opts.putOptions(m, size))
		return err
	}})
	if saved != nil {
		saved.Cleaned = cleaned
	}
	if err == nil && opts.examineFile {
		err = saved.examine(ctx, folder.Path(temp))
	}
	if err == nil {
		err = withFolderLocked(ctx, filepath.Dir(name), func() error {
			if err := old.inspectAgain(ctx, saved.Manifest); err != nil {
				return err
			}
			old.chooseName(saved)
			return publish(ctx, folder, temp, saved.Manifest, opts.Signing)
		})
	}
	if err != nil {
		ctx, cancel := store.ForCleanUp(ctx, undoTimeout)
		defer cancel()
		return saved, errors.Join(err, folder.Delete(ctx, temp))
	}
	saved.Notes = old.replaced()
	return saved, nil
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

// CorruptSuffix ends the name of a corrupt member's snapshot that is stored beside a better one.
const CorruptSuffix = ".corrupt"

// partSuffix is the extension of unfinished files.
const partSuffix = ".part"

// renamer is the part of store.Folder that publish uses.
type renamer interface {
	store.Store
	Rename(from, to string) error
}

// publish renames a finished file to its final name and writes its manifest. It sets the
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
	if err := repository.WriteRecord(ctx, signing.Repository(folder), manifest, m); err != nil {
		return err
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
